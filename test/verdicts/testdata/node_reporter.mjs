// A reporter for node:test that writes the used part of the JSON report of vitest and Jest.
export default async function* report(events) {
  const assertionResults = [];
  for await (const { type, data } of events) {
    if (type !== 'test:pass' && type !== 'test:fail') continue;
    const { error } = data.details;
    assertionResults.push({
      title: data.name,
      status: type === 'test:pass' ? 'passed' : 'failed',
      failureMessages: error === undefined ? [] : [String(error.cause ?? error)],
    });
  }
  yield JSON.stringify({ testResults: [{ assertionResults }] });
}
