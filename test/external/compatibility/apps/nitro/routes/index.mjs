import { defineEventHandler } from '#imports';

export default defineEventHandler(() => `hello at ${Date.now()}`);
