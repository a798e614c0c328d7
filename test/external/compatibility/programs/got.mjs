import got from 'got';
import { serve } from './serve.cjs';

serve(async () => (await got('https://api.example/').json()).greeting);
