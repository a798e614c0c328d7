// With an idempotency key, the bank recognizes a retried order, even after a power loss.
import { existsSync, writeFileSync } from 'node:fs';
import express from 'express';
import pino from 'pino';

const log = pino();
express()
  .post('/payments', express.json(), (request, response) => {
    const key = request.get('idempotency-key');
    const receipt = key && `/data/${encodeURIComponent(key)}.paid`;
    if (!receipt || !existsSync(receipt)) {
      if (receipt) writeFileSync(receipt, '', { flush: true });
      log.info({ order: request.body.order }, 'paid');
    }
    response.sendStatus(201);
  })
  .listen(80);
