const express = require('express');

express()
  .use(express.json())
  .get('/', (_, response) => response.json({ greeting: 'hello' }))
  .listen(3000);
