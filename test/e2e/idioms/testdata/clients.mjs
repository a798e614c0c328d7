export default async function (client) {
  while (!client.over) {
    for (const url of process.env.URLS.split(' '))
      await client.operation({ method: 'GET', url }, async (signal) => (await fetch(url, { signal })).text());
    await client.sleep(300);
  }
}
