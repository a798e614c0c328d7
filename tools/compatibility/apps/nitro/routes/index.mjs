export default defineEventHandler(() => `hello at ${Date.now()}`);
