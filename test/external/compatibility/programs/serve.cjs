const { createServer } = require('node:http');

/** Serves what `respond` resolves to on port 3000, or its error with status 500. */
exports.serve = (respond) =>
  createServer(async (request, response) => {
    try {
      response.end(String(await respond(request)));
    } catch (error) {
      response.writeHead(500).end(String(error));
    }
  }).listen(3000);
