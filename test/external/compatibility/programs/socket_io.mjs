import { Server } from 'socket.io';
import { io } from 'socket.io-client';
import { serve } from './serve.cjs';

new Server(4000).on('connection', (socket) => socket.on('greet', (respond) => respond('hello')));

const client = io('http://app:4000');
serve(() => client.emitWithAck('greet'));
