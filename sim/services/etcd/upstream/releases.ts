/** The release of upstream etcd that each minor version stands for. detcd is tested with these. */
export const testedReleases: ReadonlyMap<string, string> = new Map([
  ['3.5', 'v3.5.37'],
  ['3.6', 'v3.6.18'],
  ['3.7', 'v3.7.5'],
]);
