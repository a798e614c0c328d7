const superagent = require('superagent');
const { serve } = require('./serve.cjs');

serve(async () => (await superagent.get('https://api.example/')).body.greeting);
