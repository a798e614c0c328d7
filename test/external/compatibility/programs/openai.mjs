import OpenAI from 'openai';
import { serve } from './serve.cjs';

const openai = new OpenAI({ apiKey: 'none', baseURL: 'https://api.example/v1' });
serve(async () => (await openai.chat.completions.create({ model: 'any', messages: [] })).greeting);
