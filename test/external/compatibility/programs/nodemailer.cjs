const { text } = require('node:stream/consumers');
const { createTransport } = require('nodemailer');
const { SMTPServer } = require('smtp-server');
const { serve } = require('./serve.cjs');

let received;
new SMTPServer({
  authOptional: true,
  onData: (stream, _, done) =>
    text(stream)
      .then((mail) => (received = mail))
      .then(() => done()),
}).listen(2525);

const transport = createTransport({ host: 'app', port: 2525, tls: { rejectUnauthorized: false } });
serve(
  async () =>
    (await transport.sendMail({ from: 'a@example.com', to: 'b@example.com', text: 'hello' })) && received,
);
