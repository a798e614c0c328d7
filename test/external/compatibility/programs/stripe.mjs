import Stripe from 'stripe';
import { serve } from './serve.cjs';

const stripe = new Stripe('sk_test_0', { host: 'api.example' });
serve(async () => (await stripe.customers.create({ name: 'Ada' })).greeting);
