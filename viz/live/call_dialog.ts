/** The form for a client's call, with the fields that its kind has. Fetched when somebody first asks. */
import type { ClientCall } from '../../sim/services/etcd/faults/client.ts';
import type { FaultAction } from '../../sim/faults/schedule.ts';
import { h, replaceChildren } from '../drawing/dom.ts';
import { later, t, translated } from '../model/text.ts';
import type { CallStart, Shape } from './acts.ts';

export interface CallRequest {
  readonly action: Extract<FaultAction, { kind: 'call' }>;
  /** The run is to go on until there is an answer. */
  readonly goOn: boolean;
}

/** Asks what a client is to be asked for. */
export class CallDialog {
  readonly element = h('dialog', { class: 'call-dialog', 'aria-labelledby': 'call-title' });
  private readonly fields = new CallForm();
  private goesOn = true;

  /** `when`: "now, at 3.2 s". `rests`: a live run that stands still could go on until the answer. */
  open(
    start: CallStart,
    shape: Shape,
    when: string,
    rests: boolean,
    choose: (request: CallRequest) => void,
  ): void {
    const { fields } = this;
    const members = named(shape, shape.etcdMembers);
    const clients = shape.clients.map((endpoint, at) =>
      h('option', { value: at + 1 }, shape.names.get(endpoint) ?? ''),
    );
    const client = h('select', { id: 'call-client' }, ...clients);
    client.value = String(start.client);
    const kind = h(
      'select',
      { id: 'call-kind' },
      ...callKinds.map(([each, words]) => h('option', { value: each }, translated(words))),
    );
    kind.value = start.kind;
    const kindNow = (): CallKind => kind.value as CallKind;
    kind.addEventListener('change', () => fields.show(kindNow(), members, 0));
    const goOn = h('input', { id: 'call-go-on', type: 'checkbox', checked: this.goesOn });
    const form = h('form', { method: 'dialog' });
    form.append(
      h('h2', { id: 'call-title' }, t`Ask a client`),
      h('p', { class: 'quiet' }, t`${when}. It is one more line in the list of what was done.`),
      h(
        'div',
        { class: 'call-who' },
        h('label', { for: 'call-client' }, h('span', {}, t`Client`), client),
        h('label', { for: 'call-kind' }, h('span', {}, t`is asked to`), kind),
      ),
      fields.element,
      ...(rests
        ? [
            h(
              'label',
              { for: 'call-go-on', class: 'check' },
              goOn,
              h('span', {}, t`and the run goes on until there is an answer`),
            ),
          ]
        : []),
      h(
        'div',
        { class: 'dialog-buttons' },
        h('button', { type: 'submit', class: 'main', value: 'ask' }, t`Ask`),
        h('button', { type: 'submit', class: 'plain', value: '', formnovalidate: true }, t`Cancel`),
      ),
    );
    form.addEventListener('submit', (event) => {
      if ((event.submitter as HTMLButtonElement | null)?.value !== 'ask') return;
      if (rests) this.goesOn = goOn.checked;
      const action = { kind: 'call', client: Number(client.value), request: fields.read() } as const;
      choose({ action, goOn: rests && goOn.checked });
    });
    replaceChildren(this.element, form);
    fields.show(start.kind, members, start.via);
    this.element.showModal();
    fields.focus();
  }
}

function named({ names }: Shape, endpoints: readonly number[]): ReadonlyMap<number, string> {
  return new Map(endpoints.map((endpoint) => [endpoint, names.get(endpoint) ?? '']));
}

type CallKind = ClientCall['kind'];

/** In the order of the form's list. */
const callKinds: readonly (readonly [CallKind, string])[] = [
  ['put', later('put a key')],
  ['get', later('get a key')],
  ['range', later('get the keys that begin with')],
  ['delete', later('delete a key')],
  ['watch', later('watch a key')],
  ['grant', later('grant a lease')],
  ['stopKeeping', later('keep a lease no more')],
  ['revoke', later('revoke a lease')],
];

type FieldName = 'key' | 'value' | 'lease' | 'ttlSeconds' | 'keep' | 'prefix' | 'serializable' | 'via';

const fieldsOf: Readonly<Record<CallKind, readonly FieldName[]>> = {
  put: ['key', 'value', 'lease', 'via'],
  get: ['key', 'via', 'serializable'],
  range: ['key', 'via', 'serializable'],
  delete: ['key', 'via'],
  watch: ['key', 'prefix'],
  grant: ['lease', 'ttlSeconds', 'keep', 'via'],
  stopKeeping: ['lease'],
  revoke: ['lease', 'via'],
};

interface Inputs {
  readonly key: HTMLInputElement;
  readonly value: HTMLInputElement;
  readonly lease: HTMLInputElement;
  readonly ttlSeconds: HTMLInputElement;
  readonly keep: HTMLInputElement;
  readonly prefix: HTMLInputElement;
  readonly serializable: HTMLInputElement;
  readonly via: HTMLSelectElement;
}

/** The fields of a call, of which those are shown that its kind has. What was written stays from one call to the next. */
class CallForm {
  readonly element = h('div', { class: 'call-fields' });
  private readonly inputs: Inputs;
  private readonly labels: ReadonlyMap<FieldName, HTMLElement>;
  private kind: CallKind = 'put';

  constructor() {
    const text = (id: string, value: string): HTMLInputElement =>
      h('input', {
        id,
        type: 'text',
        value,
        autocomplete: 'off',
        autocapitalize: 'off',
        spellcheck: 'false',
      });
    const number = (id: string, value: string, high: number): HTMLInputElement =>
      h('input', { id, type: 'number', min: 1, max: high, step: 1, value, inputmode: 'numeric' });
    const check = (id: string, checked: boolean): HTMLInputElement =>
      h('input', { id, type: 'checkbox', checked });
    this.inputs = {
      key: text('call-key', 'a'),
      value: text('call-value', '1'),
      lease: number('call-lease', '', Number.MAX_SAFE_INTEGER),
      ttlSeconds: number('call-ttl', '5', 86_400),
      keep: check('call-keep', true),
      prefix: check('call-prefix', false),
      serializable: check('call-serializable', false),
      via: h('select', { id: 'call-via' }),
    };
    this.inputs.key.maxLength = 1024;
    this.inputs.value.maxLength = 16_384;
    const words: Readonly<Record<FieldName, string>> = {
      key: t`Key`,
      value: t`Value`,
      lease: t`Lease (a number)`,
      ttlSeconds: t`Seconds to live`,
      keep: t`and keep it: the client renews it in the background`,
      prefix: t`and every key that begins so`,
      serializable: t`serializable: the member answers by itself, which may be old`,
      via: t`Which member`,
    };
    this.labels = new Map(
      (Object.keys(this.inputs) as FieldName[]).map((name) => {
        const input = this.inputs[name];
        const isCheck = input.type === 'checkbox';
        const said = h('span', {}, words[name]);
        const parts = isCheck ? [input, said] : [said, input];
        return [name, h('label', { for: input.id, class: isCheck ? 'check' : undefined }, ...parts)];
      }),
    );
    this.element.append(...this.labels.values());
  }

  /** Shows the fields of a kind. `members` are those that can be asked by name, `via` the one that is meant; 0: any. */
  show(kind: CallKind, members: ReadonlyMap<number, string>, via: number): void {
    this.kind = kind;
    const { key, lease, via: member } = this.inputs;
    const had = member.value;
    member.replaceChildren(
      h('option', { value: '' }, t`whichever the client talks to`),
      ...[...members].map(([number, name]) => h('option', { value: number }, t`${name}, and no other`)),
    );
    member.value = via > 0 ? String(via) : had;
    for (const [name, label] of this.labels) label.hidden = !fieldsOf[kind].includes(name);
    key.required = kind !== 'range';
    key.placeholder = kind === 'range' ? t`nothing: every key` : '';
    lease.required = kind !== 'put' && fieldsOf[kind].includes('lease');
    lease.placeholder = kind === 'put' ? t`none` : '';
    if (lease.required && lease.value === '') lease.value = '1';
  }

  focus(): void {
    const first = fieldsOf[this.kind][0];
    const input = this.inputs[first ?? 'key'];
    input.focus();
    if (input instanceof HTMLInputElement) input.select();
  }

  /** What the fields say. */
  read(): ClientCall {
    const { inputs, kind } = this;
    const key = inputs.key.value;
    const lease = Number(inputs.lease.value);
    const via = inputs.via.value === '' ? {} : { via: Number(inputs.via.value) };
    const alone = inputs.serializable.checked ? { serializable: true } : {};
    switch (kind) {
      case 'put':
        return {
          kind,
          key,
          value: inputs.value.value,
          ...(inputs.lease.value === '' ? {} : { lease }),
          ...via,
        };
      case 'get':
        return { kind, key, ...alone, ...via };
      case 'range':
        return { kind, prefix: key, ...alone, ...via };
      case 'delete':
        return { kind, key, ...via };
      case 'watch':
        return { kind, key, ...(inputs.prefix.checked ? { prefix: true } : {}) };
      case 'grant':
        return {
          kind,
          lease,
          ttlSeconds: Number(inputs.ttlSeconds.value),
          keep: inputs.keep.checked,
          ...via,
        };
      case 'stopKeeping':
        return { kind, lease };
      case 'revoke':
        return { kind, lease, ...via };
    }
  }
}
