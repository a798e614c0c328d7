import { node, postgres, scenario } from 'detcd';
import { simTest } from 'detcd/vitest';

const rota = (ISOLATION: string) =>
  scenario({
    machines: {
      db: postgres({ setup: './schema.sql' }),
      doctor: node('./doctor.ts', {
        count: 2,
        env: { DATABASE_URL: 'postgres://postgres@db/postgres', ISOLATION },
      }),
    },
    check({ services }) {
      const shifts = services.db.query<{ shift: number; absent: number }>(
        'select shift, count(*) as absent from rota where not on_call group by shift order by shift',
      );
      return shifts.map(({ shift, absent }) => absent < 2 || `nobody is on call in shift ${shift}`);
    },
  });

simTest('both doctors leave a shift', { ...rota('repeatable read'), seeds: 10, finds: 'scenario/check' });
simTest('at SERIALIZABLE one of them fails', { ...rota('serializable'), seeds: 10 });
