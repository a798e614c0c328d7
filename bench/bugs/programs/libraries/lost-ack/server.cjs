const { Server } = require('socket.io');

new Server(3000).on('connection', (socket) => socket.on('ask', (respond) => setTimeout(respond, 20, 'ok')));
