import { GetObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { serve } from './serve.cjs';

const credentials = { accessKeyId: 'none', secretAccessKey: 'none' };
const s3 = new S3Client({
  endpoint: 'https://api.example',
  region: 'us-east-1',
  forcePathStyle: true,
  credentials,
});
serve(async () => (await s3.send(new GetObjectCommand({ Bucket: 'b', Key: 'k' }))).Body.transformToString());
