const { HttpInstrumentation } = require('@opentelemetry/instrumentation-http');
const { NodeSDK } = require('@opentelemetry/sdk-node');

new NodeSDK({ serviceName: 'greeter', instrumentations: [new HttpInstrumentation()] }).start();

// Instrumented modules must be loaded after the agent.
require('./serve.cjs').serve(() => 'hello');
