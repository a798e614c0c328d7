import axios from 'axios';
import { serve } from './serve.cjs';

serve(async () => (await axios.get('https://api.example/')).data.greeting);
