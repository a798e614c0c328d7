export const dynamic = 'force-dynamic';

export default function Page() {
  return <p>hello at {Date.now()}</p>;
}
