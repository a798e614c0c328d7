/** The form for sending a client request by hand. Loaded on first use. */
import type { ClientCall } from '../../sim/services/etcd/faults/client.ts';
import type { FaultAction } from '../../sim/faults/schedule.ts';
import { h, replaceChildren } from '../drawing/dom.ts';
import { translatable, t, translated } from '../model/text.ts';
import type { CallStart, ClusterShape } from './acts.ts';

export interface CallRequest {
  readonly action: Extract<FaultAction, { kind: 'call' }>;
  /** Whether to advance the run until the response arrives. */
  readonly waitForResponse: boolean;
}

/** The dialog in which the user composes a client request. */
export class CallDialog {
  readonly element = h('dialog', { class: 'call-dialog', 'aria-labelledby': 'call-title' });
  private readonly fields = new CallForm();
  private waitsForResponse = true;

  /**
   * Opens the dialog. `members` has each member's label. `when` is a label such as "At 3.2 s". `isPaused`
   * means that the request goes to a live run that is paused on its timeline. The dialog then also offers to
   * advance that run until the response arrives.
   */
  open(
    start: CallStart,
    shape: ClusterShape,
    members: ReadonlyMap<number, string>,
    when: string,
    isPaused: boolean,
    choose: (request: CallRequest) => void,
  ): void {
    const { fields } = this;
    const clients = shape.clients.map((endpoint, at) =>
      h('option', { value: at + 1 }, shape.names.get(endpoint) ?? ''),
    );
    const client = h('select', { id: 'call-client' }, ...clients);
    client.value = String(start.client);
    const kind = h(
      'select',
      { id: 'call-kind' },
      ...callKinds.map(([each, captions]) => h('option', { value: each }, translated(captions))),
    );
    kind.value = start.kind;
    const kindNow = (): CallKind => kind.value as CallKind;
    kind.addEventListener('change', () => fields.show(kindNow()));
    const waitForResponse = h('input', {
      id: 'call-go-on',
      type: 'checkbox',
      checked: this.waitsForResponse,
    });
    const form = h('form', { method: 'dialog' });
    form.append(
      h('h2', { id: 'call-title' }, t`Send a client request`),
      h('p', { class: 'quiet' }, t`${when}. The request is added to the fault schedule.`),
      h(
        'div',
        { class: 'call-who' },
        h('label', { for: 'call-client' }, h('span', {}, t`Client`), client),
        h('label', { for: 'call-kind' }, h('span', {}, t`Request`), kind),
      ),
      fields.element,
      ...(isPaused
        ? [
            h(
              'label',
              { for: 'call-go-on', class: 'check' },
              waitForResponse,
              h('span', {}, t`and run until the response arrives`),
            ),
          ]
        : []),
      h(
        'div',
        { class: 'dialog-buttons' },
        h('button', { type: 'submit', class: 'main', value: 'send' }, t`Send`),
        h('button', { type: 'submit', class: 'plain', value: '', formnovalidate: true }, t`Cancel`),
      ),
    );
    form.addEventListener('submit', (event) => {
      if ((event.submitter as HTMLButtonElement | null)?.value !== 'send') return;
      if (isPaused) this.waitsForResponse = waitForResponse.checked;
      const action = { kind: 'call', client: Number(client.value), request: fields.read() } as const;
      choose({ action, waitForResponse: isPaused && waitForResponse.checked });
    });
    replaceChildren(this.element, form);
    fields.offer(members, start.via);
    fields.show(start.kind);
    this.element.showModal();
    fields.focus();
  }
}

type CallKind = ClientCall['kind'];

/** The kinds of request that the form offers, with their labels, in display order. */
const callKinds: readonly (readonly [CallKind, string])[] = [
  ['put', translatable('put a key')],
  ['get', translatable('get a key')],
  ['range', translatable('get the keys that begin with')],
  ['delete', translatable('delete a key')],
  ['compact', translatable('compact the history')],
  ['defragment', translatable('defragment a member')],
  ['watch', translatable('watch a key')],
  ['grant', translatable('grant a lease')],
  ['stopKeeping', translatable('stop renewing a lease')],
  ['revoke', translatable('revoke a lease')],
];

type FieldName =
  | 'key'
  | 'value'
  | 'putLease'
  | 'lease'
  | 'ttlSeconds'
  | 'keep'
  | 'prefix'
  | 'serializable'
  | 'revision'
  | 'via';

const fieldsOf: Readonly<Record<CallKind, readonly FieldName[]>> = {
  put: ['key', 'value', 'putLease', 'via'],
  get: ['key', 'via', 'serializable'],
  range: ['key', 'via', 'serializable'],
  delete: ['key', 'via'],
  compact: ['revision', 'via'],
  defragment: ['via'],
  watch: ['key', 'prefix'],
  grant: ['lease', 'ttlSeconds', 'keep', 'via'],
  stopKeeping: ['lease'],
  revoke: ['lease', 'via'],
};

interface Inputs {
  readonly key: HTMLInputElement;
  readonly value: HTMLInputElement;
  /** A put has a field of its own, so that it does not inherit the lease of the request before it. */
  readonly putLease: HTMLInputElement;
  readonly lease: HTMLInputElement;
  readonly ttlSeconds: HTMLInputElement;
  readonly keep: HTMLInputElement;
  readonly prefix: HTMLInputElement;
  readonly serializable: HTMLInputElement;
  readonly revision: HTMLInputElement;
  readonly via: HTMLSelectElement;
}

/**
 * The input fields of the request form. Only the fields that the chosen kind of request needs are shown.
 * Values persist between requests, except for the member and the lease of a put.
 */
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
      putLease: number('call-put-lease', '', Number.MAX_SAFE_INTEGER),
      lease: number('call-lease', '1', Number.MAX_SAFE_INTEGER),
      ttlSeconds: number('call-ttl', '5', 86_400),
      keep: check('call-keep', true),
      prefix: check('call-prefix', false),
      serializable: check('call-serializable', false),
      revision: number('call-revision', '1', Number.MAX_SAFE_INTEGER),
      via: h('select', { id: 'call-via' }),
    };
    this.inputs.key.maxLength = 1024;
    this.inputs.value.maxLength = 16_384;
    const captions: Readonly<Record<FieldName, string>> = {
      key: t`Key`,
      value: t`Value`,
      putLease: t`Lease (a number)`,
      lease: t`Lease (a number)`,
      ttlSeconds: t`Seconds to live`,
      keep: t`keep alive: the client renews it in the background`,
      prefix: t`and every key with this prefix`,
      serializable: t`serializable: a local read, which may be stale`,
      revision: t`Oldest revision to keep`,
      via: t`Which member`,
    };
    this.labels = new Map(
      (Object.keys(this.inputs) as FieldName[]).map((name) => {
        const input = this.inputs[name];
        const isCheck = input.type === 'checkbox';
        const caption = h('span', {}, captions[name]);
        const parts = isCheck ? [input, caption] : [caption, input];
        return [name, h('label', { for: input.id, class: isCheck ? 'check' : undefined }, ...parts)];
      }),
    );
    this.element.append(...this.labels.values());
  }

  /** Lists the members that a request can be sent to, and preselects `via`. 0 stands for any member. */
  offer(members: ReadonlyMap<number, string>, via: number): void {
    this.inputs.via.replaceChildren(
      h('option', { value: '' }, t`whichever the client talks to`),
      ...[...members].map(([number, name]) => h('option', { value: number }, t`${name}, and no other`)),
    );
    this.inputs.via.value = via > 0 ? String(via) : '';
  }

  /** Shows the fields for one kind of request. */
  show(kind: CallKind): void {
    this.kind = kind;
    const { key, putLease, lease, revision } = this.inputs;
    for (const [name, label] of this.labels) label.hidden = !fieldsOf[kind].includes(name);
    key.required = kind !== 'range';
    revision.required = kind === 'compact';
    key.placeholder = kind === 'range' ? t`nothing: every key` : '';
    lease.required = fieldsOf[kind].includes('lease');
    [putLease.placeholder, putLease.value] = [t`none`, ''];
  }

  focus(): void {
    const first = fieldsOf[this.kind][0];
    const input = this.inputs[first ?? 'key'];
    input.focus();
    if (input instanceof HTMLInputElement) input.select();
  }

  /** Builds the request from the fields. */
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
          ...(inputs.putLease.value === '' ? {} : { lease: Number(inputs.putLease.value) }),
          ...via,
        };
      case 'get':
        return { kind, key, ...alone, ...via };
      case 'range':
        return { kind, prefix: key, ...alone, ...via };
      case 'delete':
        return { kind, key, ...via };
      case 'compact':
        return { kind, revision: Number(inputs.revision.value), ...via };
      case 'defragment':
        return { kind, ...via };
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
