/** Runs a statement. The prefix `fleet.` is replaced with the fleet's schema. */
export type Sql = <Row = never>(text: string, ...values: unknown[]) => Promise<Row[]>;
