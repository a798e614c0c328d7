/**
 * Creates pg-boss's tables for a fleet, and migrates those of an older fleet. Both run in the caller's
 * transaction, so a crash leaves either the old queue or the complete new one.
 */
import type { Sql } from './sql.ts';

/** The name of a fleet's only queue. */
export const queueName = 'jobs';

/**
 * The oldest format whose queue has today's schema. Formats 6 and 7 have that of pg-boss 10. pg-boss changes
 * its schema in minor releases too, so package.json pins it.
 */
export const queueFormat = 8;

/** Creates the queue in `schema`, which is the fleet's queue schema and must be empty. */
export async function createQueue(sql: Sql, schema: string): Promise<void> {
  const { getConstructionPlans } = await import('pg-boss');
  await sql(getConstructionPlans(schema, { createSchema: false }).replace(/^\s*BEGIN;|COMMIT;\s*$/g, ''));
  // `PgBoss.createQueue` would commit the transaction.
  await sql(`select fleet_queue.create_queue($1, '{"policy": "standard"}')`, queueName);
}

/**
 * Replaces the tables of pg-boss 10, which pg-boss 12 cannot migrate. Each job keeps its id, state, lease and
 * retry count, and each user keeps its privileges. The caller must own the tables.
 */
export async function migrateQueue(sql: Sql, schema: string): Promise<void> {
  // A job that another worker finished after the copy would be counted twice.
  await sql('lock table fleet_queue.job in access exclusive mode');
  const [{ jobs, owner } = { jobs: '[]', owner: '' }] = await sql<{ jobs: string; owner: string }>(`
    select relowner::regrole::text as owner, (
      select coalesce(jsonb_agg(to_jsonb(j) || jsonb_build_object('expire_seconds', ceil(extract(epoch from expire_in))::int)), '[]')::text
      from fleet_queue.job j) as jobs
    from pg_class where oid = 'fleet_queue.job'::regclass`);
  const grants = await sql<{ privilege: string; grantee: string }>(`
    select privilege_type as privilege, case grantee when 0 then 'public' else grantee::regrole::text end as grantee
    from pg_class, aclexplode(relacl) where oid = 'fleet_queue.job'::regclass and grantee <> relowner`);

  // The schema itself stays, with its privileges. The new tables get the old owner, even from a superuser.
  await sql(`
    set local role ${owner};
    drop table fleet_queue.archive, fleet_queue.job, fleet_queue.schedule, fleet_queue.subscription, fleet_queue.queue, fleet_queue.version;
    drop function fleet_queue.create_queue, fleet_queue.delete_queue;
    drop type fleet_queue.job_state`);
  await createQueue(sql, schema);
  const columns =
    'id, name, priority, data, state, retry_limit, retry_count, expire_seconds, start_after, created_on, started_on, completed_on, keep_until, output, policy';
  await sql(
    `insert into fleet_queue.job (${columns}) select ${columns} from jsonb_populate_recordset(null::fleet_queue.job, $1::text::jsonb)`,
    jobs,
  );
  for (const { privilege, grantee } of grants)
    await sql(`grant ${privilege} on all tables in schema ${schema} to ${grantee}`);
}
