import { describe, expect, it } from 'vitest';
import { splitScript, withParameters } from '../../../../sim/services/postgres/sql_text.ts';
import { redactText } from '../../../../sim/trace/redaction/redact.ts';

describe('splitting a script', () => {
  it.for([
    `select ';', 'it''s;', E'\\';', ";"`,
    'do $body$ begin perform 1; perform $$;$$; end $body$',
    'select /* a; /* nested; */ comment; */ 1 -- more;\n + 1',
    'create rule r as on insert to t do (notify a; notify b)',
    'create function f() returns int begin atomic select case when true then 1 end; select 2; end',
    'select a$b$c, $1',
  ])('keeps %s whole', (text) => {
    expect(splitScript(`begin;${text};commit`).map((each) => each.text)).toEqual([
      'begin;',
      `${text};`,
      'commit',
    ]);
  });

  it("finds each statement's line, and the data and commands of a dump", () => {
    const dump =
      '-- a dump\n\\restrict x\n\nCOPY public.t (a, b) FROM stdin;\n1\ta;b\n\\.\n\n/* c */ select\n1;;';
    expect(splitScript(dump)).toEqual([
      { line: 2, text: '\\restrict x' },
      { line: 4, text: 'COPY public.t (a, b) FROM stdin;', copyData: '1\ta;b\n' },
      { line: 8, text: 'select\n1;' },
    ]);
  });
});

it('parameters replace only placeholders', () => {
  expect(withParameters(`select $1, '$1', $2, $3, $10 -- $2`, ["it's", '-5', null])).toBe(
    `select 'it''s', '$1', -5, null, $10 -- $2`,
  );
});

it.for([
  [`insert into u (name, "password") values ('ann', 'SECRET'), (lower('B,'), 'SECRET')`, 'ann'],
  [`insert into u (name, api_key) values ('ann', 'SECRET is cut`, 'ann'],
  [`create role ann password 'SECRET'`, 'ann'],
  [`update ann set hash = crypt('SECRET', gen_salt('bf'))`, 'bf'],
])('the credentials in %s are redacted', ([sql = '', kept = '']) => {
  expect(redactText(sql)).not.toContain('SECRET');
  expect(redactText(sql)).toContain(kept);
});
