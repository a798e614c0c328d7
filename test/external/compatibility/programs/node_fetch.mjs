import fetch from 'node-fetch';
import { serve } from './serve.cjs';

serve(async () => (await (await fetch('https://api.example/')).json()).greeting);
