const express = require('express');
const morgan = require('morgan');

express()
  .use(morgan('greeted :method :status :response-time ms'))
  .get('/', (_, response) => response.send('hello'))
  .listen(3000);
