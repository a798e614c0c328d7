import { request } from 'undici';
import { serve } from './serve.cjs';

serve(async () => (await (await request('https://api.example/')).body.json()).greeting);
