/** The release of upstream etcd that each minor version stands for. detcd is tested with these. */
export declare const testedReleases: ReadonlyMap<string, string>;
//# sourceMappingURL=releases.d.ts.map
