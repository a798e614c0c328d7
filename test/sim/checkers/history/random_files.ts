/** Random Jepsen histories in every format and spelling, for comparing two readers. */
import { drawFrom } from '../linearizability/histories.ts';

type Draw = (below: number) => number;

/** The spellings of values, in EDN and in JSON. The first few are the usual ones. */
const scalars: readonly (readonly [string, string])[] = [
  ...['0', '1', '2', '"a"', '"b"', '""'].map((each) => [each, each] as const),
  ['nil', 'null'],
  ...[
    '007',
    '+1',
    '-1',
    '-0',
    '1.0',
    '1.5',
    '1e3',
    '1N',
    '999999999',
    '1000000000',
    '1073741824',
    '4294967297',
    '9007199254740993',
    'true',
    'false',
    'null',
    'x',
    'a#b',
    '1a',
    '"1"',
    '":a"',
    '"é语😀"',
    String.raw`"\u0061"`,
    String.raw`"a\"b"`,
    String.raw`"\ud800"`,
    '"a\tb"',
    '"a ] }"',
    '##Inf',
  ].map((each) => [each, each] as const),
  [':a', '":a"'],
  [':a.b/c', '"a.b/c"'],
  ['#{1 2}', '[1,2,3]'],
  ['(1 2)', '[]'],
  ['{:a 1}', '{"a":1}'],
  [String.raw`\a`, '"\u00a0"'],
  ['#_1 2', ' 2'],
  ['#inst "x"', '[ 1 , 2 ]'],
];

const workloads = [
  ['read', 'write', 'cas'],
  ['read', 'write', 'cas'],
  ['get', 'put', 'append'],
  ['txn'],
  ['enqueue', 'dequeue'],
  ['broadcast', 'read', 'final-read'],
  ['write', 'watch'],
] as const;

const noise = Array.from('"{}[]()#_;:,\\ \n\r\t0a-é\u00a0\u2028').concat('#_', '\0', ' nil', ' :type :ok');

/** Returns a history that is usually valid. With `isMangled`, a few of its characters are changed. */
export function randomFile(seed: number, isMangled: boolean): string {
  const draw = drawFrom(seed);
  let text = new FileWriter(draw).write();
  for (let edits = isMangled ? 1 + draw(3) : 0; edits > 0; edits--) {
    const at = draw(text.length);
    text = text.slice(0, at) + (draw(3) === 0 ? '' : noise[draw(noise.length)]) + text.slice(at + draw(2));
  }
  return text.toWellFormed();
}

class FileWriter {
  private readonly draw: Draw;
  private readonly form: 'edn' | 'json' | 'log';
  /** One in this many choices is an unusual one. */
  private readonly rarity: number;
  private readonly keys: 'none' | 'field' | 'pair';
  private readonly stamps: readonly string[];
  private count = 0;

  constructor(draw: Draw) {
    this.draw = draw;
    this.form = this.pick(['edn', 'edn', 'json', 'log']);
    this.rarity = this.pick([3, 12, 1000]);
    this.keys = this.pick(['none', 'pair', this.form === 'log' ? 'none' : 'field']);
    this.stamps = this.pick([[], [], ['index'], ['time'], ['index', 'time']]);
  }

  write(): string {
    const functions: readonly string[] = this.pick(workloads);
    const processes = this.isRare()
      ? ['4096', '5000000000', this.form === 'edn' ? ':c' : '7']
      : ['0', '1', '2'];
    const pending = new Map<string, { f: string; key: string; value: string }>();
    const lines: string[] = [];
    for (let left = 2 + this.draw(24); left > 0; left--) {
      const process = this.pick(processes);
      const known = pending.get(process);
      const f = known?.f ?? this.pick(functions);
      const call = known ?? {
        f,
        key: this.isRare() ? this.scalar() : this.pick(['1', '"k"']),
        value: this.argument(f),
      };
      const isResult = known !== undefined && /read|get|dequeue/.test(f);
      const type = known === undefined ? 'invoke' : this.pick(['ok', 'ok', 'ok', 'fail', 'info']);
      lines.push(this.event(process, type, { ...call, value: isResult ? this.scalar() : call.value }));
      if (!pending.delete(process)) pending.set(process, call);
      if (this.isRare()) lines.push(this.filler());
    }
    const text = lines.join(this.form !== 'log' && this.isRare() ? ' ' : this.isRare() ? '\r\n' : '\n');
    const whole = this.form !== 'log' && this.draw(4) === 0 ? `[${text}\n]` : text;
    return `${this.isRare() ? '\uFEFF' : ''}${whole}${this.pick(['', '\n'])}`;
  }

  private pick<const Item>(items: readonly Item[]): Item {
    return items[this.draw(items.length)] as Item;
  }

  private isRare(): boolean {
    return this.draw(this.rarity) === 0;
  }

  private scalar(usual = 7): string {
    return this.pick(this.isRare() ? scalars : scalars.slice(0, usual))[this.form === 'json' ? 1 : 0];
  }

  private word(name: string): string {
    return this.form === 'json' ? `"${name}"` : `:${name}`;
  }

  private list(...items: readonly string[]): string {
    return `[${items.join(this.form === 'json' || this.isRare() ? ',' : ' ')}]`;
  }

  private argument(f: string): string {
    if (f === 'cas') return this.list(this.scalar(), this.scalar(6));
    if (f === 'put' || f === 'append') return this.isRare() ? this.scalar() : this.pick(['"a"', '"b"', '""']);
    const step = (): string => this.list(this.word(this.pick(['r', 'w'])), '1', this.scalar(6));
    if (f === 'txn') return this.list(...Array.from({ length: 1 + this.draw(3) }, step));
    return /read|get|dequeue/.test(f) ? (this.form === 'json' ? 'null' : 'nil') : this.scalar(6);
  }

  private filler(): string {
    if (this.form === 'log')
      return this.pick(['', 'INFO  jepsen.core - Run complete', ':nemesis\t:info\t:start\tnil']);
    if (this.form === 'json') return this.pick(['', '{"process":"nemesis","type":"info","f":"start"}']);
    return this.pick([
      '; a "comment\n',
      '#_{:a 1}',
      '{:process :nemesis, :type :info}',
      '{:process :clock, :type :info}',
    ]);
  }

  private event(process: string, type: string, call: { f: string; key: string; value: string }): string {
    const value = this.keys === 'pair' ? this.list(call.key, call.value) : call.value;
    const error =
      type === 'fail' && this.draw(2) === 0 ? this.word(this.pick(['late', 'nonmonotonic-watch'])) : '';
    if (this.form === 'log') {
      const prefix = this.pick([
        'INFO  jepsen.util - ',
        '',
        'INFO [2022-03-01 12:00:00,123] jepsen worker 0 - jepsen.util ',
        '2026-03-01 12:00:00,123{GMT} INFO [jepsen worker 0] jepsen.print: ',
      ]);
      return (
        prefix + [process, `:${type}`, `:${call.f}`, value, error].join(this.pick(['\t', '  '])).trimEnd()
      );
    }
    this.count += this.isRare() ? this.draw(3) - 1 : 1;
    const stamp = (name: string): string =>
      name === 'time' && this.rarity === 12 ? `170000000000000${1000 + this.count}` : String(this.count);
    const fields = [
      ...this.stamps.map((name) => [name, stamp(name)]),
      ['process', process],
      ['type', this.word(type)],
      ['f', this.word(call.f)],
      ...(this.keys === 'field' ? [['key', call.key]] : []),
      ['value', value],
      ...(error === '' ? [] : [['error', error]]),
      ...(this.isRare()
        ? [[this.pick(['final?', 'node', 'values', 'a-rather-long-name-for-one-field']), this.scalar()]]
        : []),
    ];
    if (this.isRare()) fields.reverse();
    const between =
      this.form === 'json' ? this.pick([':', ': ']) : this.isRare() ? this.pick(['  ', '\t']) : ' ';
    const texts = fields.map(([name = '', text]) => `${this.word(name)}${between}${text}`);
    const tag = this.form === 'edn' && this.isRare() ? '#jepsen.history.Op' : '';
    return `${tag}{${texts.join(this.isRare() ? this.pick([' ', ',', ',\n ']) : ', ')}${this.isRare() ? ' ' : ''}}`;
  }
}
