/**
 * Draws one step of a member as three tiers, ordered by what destroys them. The log is on the left and the
 * store is on the right, so a write moves along the top tier and sinks on both sides:
 *
 *     memory        requests -> Raft log   ->   key index -> batch
 *     page cache         WAL records              database pages
 *     disk               WAL records              B+tree
 *
 * Each step is rendered from scratch as HTML. An item's `data-key` identifies it across steps, and its
 * `data-from` names the item that it was made from. `MemberPicture.show` animates items from there to their
 * new place.
 */
import { type Child, h, replaceChildren } from '../drawing/dom.ts';
import type {
  DatabaseView,
  EntryView,
  MemberInternals,
  MemberStep,
  MemoryView,
  PageView,
  Panic,
  RequestView,
  RevisionView,
  TornRecord,
  WalRecordView,
} from '../model/member_recording.ts';
import { t } from '../model/text.ts';
import { formatBytes, type PartName } from './captions.ts';

/** How many items of each list fit into its part. */
const shown = { entries: 4, cachedRecords: 2, cachedPages: 5, durableRecords: 6, sectors: 4 };
const flightMs = 550;
/** The factors by which a lesson's picture may be enlarged, largest first. */
const zooms = [1.7, 1.55, 1.4, 1.3, 1.2, 1.1, 1];

/** Whether the user has asked for as little animation as possible. */
export function prefersReducedMotion(): boolean {
  return matchMedia('(prefers-reduced-motion: reduce)').matches;
}

/** The way in which a lesson shows a step. */
export interface Emphasis {
  /** All other parts are left out, and so is a tier without any. */
  readonly parts: readonly PartName[];
  /** The parts that the lesson's text is about. A phone has room only for these. */
  readonly subject: readonly PartName[];
  /** Drawings to put above the tiers. */
  readonly figures: readonly HTMLElement[];
  /** Whether records show their revisions. Otherwise a commit also shows the tree that it replaces. */
  readonly hasRevisions: boolean;
  /** Default: the step's caption. */
  readonly headline: string | undefined;
}

/** Returns the revision that a step creates or looks up, or -1. */
export function focusRevisionOf({ change }: MemberStep): number {
  return change.kind === 'store' ? change.record.revision : change.kind === 'lookup' ? change.revision : -1;
}

/** The picture of a member. It scrolls if it is taller than its box. */
export class MemberPicture {
  readonly element = h('div', {
    class: 'tiers',
    tabindex: 0,
    role: 'group',
    'aria-label': t`Memory, page cache and disk`,
  });

  private revealed: PartName | undefined;
  private zoom = 1;

  constructor() {
    this.element.append(h('div', { class: 'spinner' }));
    new ResizeObserver(() => {
      this.fit(zooms);
      this.reveal(this.revealed);
    }).observe(this.element);
  }

  /**
   * Shows a step and brings the first of its `active` parts into view. `before` is the previous step's state,
   * from which a crash shows what it destroys.
   */
  show(
    step: MemberStep,
    before: MemberInternals,
    active: readonly PartName[],
    isAnimated: boolean,
    emphasis?: Emphasis,
  ): void {
    const { element } = this;
    const isMoving = isAnimated && !prefersReducedMotion();
    const { scrollTop } = element;
    const oldPlaces = isMoving ? this.places() : null;
    replaceChildren(
      element,
      ...new StepDrawing(step, before, active, emphasis?.hasRevisions ?? true).tiers(),
    );
    if (emphasis !== undefined) this.emphasize(emphasis);
    element.classList.toggle('in-course', emphasis !== undefined);
    // During an animation, text that keeps changing its size would distract.
    this.fit(isMoving ? zooms.filter((zoom) => zoom <= this.zoom) : zooms);
    element.scrollTop = scrollTop;
    if (oldPlaces !== null) this.animate(oldPlaces);
    this.reveal(active[0], isMoving);
  }

  /** Scrolls a part to the middle of the picture. */
  reveal(name: PartName | undefined, isMoving = false): void {
    const { element } = this;
    this.revealed = name;
    const part = element.querySelector<HTMLElement>(`[data-part="${name}"]`);
    if (part === null) return;
    const top = part.offsetTop - Math.max(0, element.clientHeight - part.offsetHeight) / 2;
    element.scrollTo({ top, behavior: isMoving ? 'smooth' : 'instant' });
  }

  /**
   * Enlarges a lesson's text by the first factor at which everything fits its box. The boxes then have fixed
   * places. If no factor fits, they take the height that they need, and the picture scrolls.
   */
  private fit(factors: readonly number[]): void {
    const { element } = this;
    const boxes = [element, ...element.querySelectorAll('.member-part, .member-figures, .item, code, td')];
    const fits = (zoom: number): boolean => {
      element.style.setProperty('--zoom', String(zoom));
      return boxes.every(
        (box) =>
          (box.matches('.item, code') || box.scrollHeight <= box.clientHeight + 1) &&
          (box.matches('.page') || box.scrollWidth <= box.clientWidth + 1),
      );
    };
    element.classList.add('is-fitted');
    const zoom = element.classList.contains('in-course') ? factors.find(fits) : undefined;
    this.zoom = zoom ?? 1;
    element.style.setProperty('--zoom', String(this.zoom));
    element.classList.toggle('is-fitted', zoom !== undefined);
  }

  private emphasize({ parts, subject, figures }: Emphasis): void {
    for (const part of this.element.querySelectorAll<HTMLElement>('[data-part]')) {
      const name = part.dataset['part'] as PartName;
      if (parts.includes(name)) part.classList.toggle('is-aside', !subject.includes(name));
      else part.remove();
    }
    for (const tier of this.element.querySelectorAll('.tier:not(:has([data-part]))')) tier.remove();
    if (figures.length > 0) this.element.prepend(h('div', { class: 'member-figures' }, ...figures));
  }

  private items(): HTMLElement[] {
    return [...this.element.querySelectorAll<HTMLElement>('[data-key]')];
  }

  private places(): Map<string | undefined, DOMRect> {
    return new Map(this.items().map((element) => [element.dataset['key'], element.getBoundingClientRect()]));
  }

  private animate(oldPlaces: ReadonlyMap<string | undefined, DOMRect>): void {
    const places = this.places();
    for (const element of this.items()) {
      const { key, from } = element.dataset;
      const place = places.get(key) as DOMRect;
      const origin = oldPlaces.get(key) ?? oldPlaces.get(from) ?? places.get(from);
      const [x, y] = origin === undefined ? [0, 0] : [origin.left - place.left, origin.top - place.top];
      const timing = { duration: flightMs, easing: 'cubic-bezier(0.3, 0, 0.2, 1)' };
      if (origin === undefined) element.animate({ scale: [0.6, 1] }, timing);
      else if (Math.abs(x) + Math.abs(y) > 1)
        element.animate({ translate: [`${x}px ${y}px`, '0 0'], zIndex: [2, 2] }, timing);
    }
  }
}

interface ItemOptions {
  readonly key: string;
  readonly from?: string | undefined;
  /** Whether the step is about this item. */
  readonly isFocus?: boolean;
  readonly title?: string;
}

function item(
  classes: string,
  { key, from, isFocus, title }: ItemOptions,
  ...children: Child[]
): HTMLElement {
  const focus = isFocus === true ? ' is-focus' : '';
  return h(
    'div',
    { class: `item ${classes}${focus}`, 'data-key': key, 'data-from': from, title },
    ...children,
  );
}

const number = (value: number): HTMLElement => h('b', {}, String(value));
const code = (text: string): HTMLElement => h('code', {}, text);
const tag = (text: string): HTMLElement => h('small', {}, text);
/** A part's footer. Each fact stays on one line. */
const note = (...facts: string[]): HTMLElement =>
  h('p', { class: 'part-note' }, ...facts.map((fact) => h('span', {}, fact)));
const row = (...children: Child[]): HTMLElement => h('div', { class: 'items-row' }, ...children);

function recordText({ key, value }: RevisionView): string {
  return value === null ? `${key} \u2020` : `${key} = ${value}`;
}

function pageName({ kind }: PageView): string {
  return {
    meta: t`meta`,
    buckets: t`root`,
    branch: t`branch`,
    leaf: t`leaf`,
    other: t`other`,
    free: t`free`,
    new: t`new`,
  }[kind];
}

function panicNotice({ text, message }: Panic): HTMLElement {
  return h(
    'div',
    { class: 'member-panic' },
    message === undefined ? null : h('p', {}, h('b', {}, t`received`), ' ', message),
    h('p', {}, h('b', {}, text)),
  );
}

/** Draws a torn record's sectors and checksum. Once it `isCutOff`, it has a computed checksum too. */
function tornItem({ sectors, checksums }: TornRecord, isCutOff: boolean): HTMLElement {
  const sector = (isKept: boolean): HTMLElement =>
    h('i', { class: isKept ? 'sector' : 'sector is-missing' }, isKept ? t`kept` : t`lost`);
  const line = (name: string, crc: string): HTMLElement => row(tag(name), code(crc));
  return item(
    'is-torn',
    { key: 'torn', isFocus: true },
    h('b', {}, isCutOff ? t`torn record, cut off` : t`torn record`),
    sectors.length > shown.sectors ? null : row(tag(t`sectors`), ...sectors.map(sector)),
    checksums && line(t`stored`, checksums.stored),
    checksums && isCutOff ? line(t`computed`, checksums.computed) : null,
  );
}

/** Builds the elements of one step. */
class StepDrawing {
  private readonly step: MemberStep;
  private readonly before: MemberInternals;
  private readonly active: readonly PartName[];
  private readonly hasRevisions: boolean;

  constructor(step: MemberStep, before: MemberInternals, active: readonly PartName[], hasRevisions: boolean) {
    this.hasRevisions = hasRevisions;
    this.step = step;
    this.before = before;
    this.active = active;
  }

  tiers(): HTMLElement[] {
    const { change, state } = this.step;
    const isCrash = change.kind === 'crash';
    const isEnd = isCrash || change.kind === 'exit';
    const memory = isEnd ? this.before.memory : state.memory;
    const cache = isCrash ? this.lostCache() : state;
    const tier = (name: string, title: string, fate: string, isLost: boolean, parts: Child[]): HTMLElement =>
      h(
        'div',
        { class: `tier tier-${name}${isLost ? ' is-lost' : ''}` },
        h('p', { class: 'tier-name' }, h('b', {}, title), h('span', {}, isLost ? t`\u26a1 lost` : fate)),
        ...parts,
      );
    return [
      ...(change.kind === 'exit' && change.panic !== undefined ? [panicNotice(change.panic)] : []),
      tier('memory', t`Memory`, t`ends with the process`, isEnd, this.memoryParts(memory)),
      tier('cache', t`Page cache`, t`written, not synced`, isCrash, [
        this.part('cachedWal', t`WAL`, this.cachedWal(cache)),
        this.part('cachedDb', t`Backend database`, this.cachedPages(cache.database)),
      ]),
      tier('disk', t`Disk`, t`durable`, false, [
        this.part('wal', t`WAL`, this.durableWal(), state.wal.isSyncing),
        this.part('db', t`Backend database`, this.database(), state.database.isSyncing),
      ]),
    ];
  }

  /** Returns the page cache as it was before a crash, without the WAL records that reached the disk. */
  private lostCache(): MemberInternals {
    const { wal } = this.before;
    const records = wal.records.filter(({ offset }) => offset >= this.step.state.wal.durableBytes);
    return { ...this.before, wal: { ...wal, records, unsyncedCount: records.length } };
  }

  private part(name: PartName, title: string, children: readonly Child[], isSyncing = false): HTMLElement {
    return h(
      'div',
      { class: `member-part${this.active.includes(name) ? ' is-active' : ''}`, 'data-part': name },
      h('p', { class: 'part-name' }, title, isSyncing ? h('span', { class: 'fsync' }, '\u2193 fsync') : null),
      ...children,
    );
  }

  // --- Memory

  private memoryParts(memory: MemoryView | null): HTMLElement[] {
    return [
      this.part('api', t`Requests`, memory === null ? [] : this.requests(memory)),
      this.part('log', t`Raft log`, memory === null ? [] : this.log(memory)),
      this.part('index', t`Key index`, memory === null ? [] : this.keyIndex(memory)),
      this.part('batch', t`Batch`, memory === null ? [] : this.batch(memory)),
    ];
  }

  private requests({ requests, readIndex }: MemoryView): Child[] {
    const { change } = this.step;
    const outcome = ({ id, result }: RequestView): string => {
      // The lookup comes before the response, but both are seen in the same sample.
      if (result === undefined || (change.kind === 'lookup' && id === requests.at(-1)?.id)) return t`waiting`;
      if (result.isError) return t`\u2717 error`;
      if (result.isConditionFalse) return t`\u2717 condition false`;
      return result.text === '' ? t`\u2713 done` : `\u2713 ${result.text}`;
    };
    return [
      ...requests.map((request) =>
        item(
          request.result === undefined ? 'is-pending' : '',
          { key: `request-${request.id}`, isFocus: 'request' in change && change.request.id === request.id },
          h('b', {}, request.client),
          code(request.label),
          tag(outcome(request)),
        ),
      ),
      readIndex === null ? null : note(t`read index ${readIndex < 0 ? '?' : readIndex}`),
    ];
  }

  private log({ entries, commit, applied, followers, requests }: MemoryView): Child[] {
    const { change, state } = this.step;
    const recovery = change.kind === 'append' ? change.recovery : undefined;
    const lost = recovery?.regained[0] ?? recovery?.replaced;
    const focus =
      lost?.index ?? ('entry' in change ? change.entry.index : 'index' in change ? change.index : -1);
    const origin = ({ index, label }: EntryView): string | undefined => {
      if (change.kind === 'readWal')
        return `wal-${state.wal.records.find(({ entry }) => entry?.index === index)?.offset}`;
      const request = requests.findLast((each) => each.label === label);
      return request && `request-${request.id}`;
    };
    // At a restart the database is opened first, and the log is still empty.
    if (change.kind === 'openBackend') return [];
    return [
      ...entries.slice(-shown.entries).map((entry) => {
        const { index } = entry;
        return item(
          index > commit ? 'is-pending' : index > applied ? 'is-committed' : '',
          { key: `entry-${index}`, from: origin(entry), isFocus: index === focus },
          number(index),
          code(entry.label),
          tag(index > commit ? t`uncommitted` : index > applied ? t`committed` : t`applied`),
        );
      }),
      note(t`commit index ${commit}`, ...followers.map(({ member, match }) => t`n${member} has ${match}`)),
    ];
  }

  private keyIndex({ keys, keyCount, revision, compacted, applied }: MemoryView): Child[] {
    const isRebuilt = this.step.change.kind === 'openBackend';
    const facts = [
      t`revision ${revision}`,
      ...(compacted < 0 ? [] : [t`compacted at ${compacted}`]),
      ...(keyCount > keys.length ? [t`${keys.length} of ${keyCount} keys`] : []),
    ];
    return [
      ...keys.map(({ key, revisions, omitted }) =>
        row(
          code(key),
          omitted > 0 ? tag(`+${omitted}`) : null,
          ...revisions.map(({ revision: each, isTombstone }, at) =>
            item(
              isTombstone ? 'chip is-tombstone' : at < revisions.length - 1 ? 'chip is-old' : 'chip',
              {
                key: `revision-${key}-${each}`,
                from: isRebuilt ? `record-${each}` : `entry-${applied}`,
                isFocus: each === focusRevisionOf(this.step),
                title: isTombstone ? t`revision ${each}, a tombstone` : t`revision ${each}`,
              },
              isTombstone ? `${each} \u2020` : String(each),
            ),
          ),
        ),
      ),
      note(...facts),
    ];
  }

  private batch({ batch, batchCount, batchDeletes, consistentIndex, applied }: MemoryView): Child[] {
    return [
      batchCount > batch.length ? tag(t`${batchCount - batch.length} more`) : null,
      ...batch.map((record, at) =>
        item(
          'is-committed',
          {
            // The last record is where the pages of a commit fly from.
            key: at === batch.length - 1 ? `batch-${record.revision}` : `batched-${record.revision}`,
            from: at === batch.length - 1 ? `entry-${applied}` : `batch-${record.revision}`,
            isFocus: record.revision === focusRevisionOf(this.step),
          },
          ...this.record(record),
        ),
      ),
      batchDeletes === 0
        ? null
        : item('is-tombstone', { key: 'deletes', isFocus: true }, t`delete ${batchDeletes} records`),
      note(t`consistent index ${consistentIndex}`),
    ];
  }

  /** A revision follows its record after an @, as in a request, so that it does not look like an index. */
  private record(record: RevisionView): Child[] {
    return [code(recordText(record)), this.hasRevisions ? tag(`@${record.revision}`) : null];
  }

  // --- The WAL

  private walRecord({ offset, entry, hardState, type, isDurable }: WalRecordView): HTMLElement {
    const { change } = this.step;
    const isFocus = 'records' in change && change.records.some((each) => each.offset === offset);
    const text = hardState === undefined ? type : t`term ${hardState.term}, commit ${hardState.commit}`;
    return item(
      `${isDurable ? '' : 'is-pending'}${entry === undefined ? ' is-old' : ''}`,
      { key: `wal-${offset}`, from: entry && `entry-${entry.index}`, isFocus },
      entry === undefined ? null : number(entry.index),
      entry === undefined ? h('span', {}, text) : code(entry.label),
    );
  }

  private cachedWal({ wal }: MemberInternals): Child[] {
    const records = wal.records.filter(({ isDurable }) => !isDurable).slice(-shown.cachedRecords);
    return [
      wal.unsyncedCount > records.length ? tag(t`${wal.unsyncedCount - records.length} more`) : null,
      ...records.map((record) => this.walRecord(record)),
    ];
  }

  private durableWal(): Child[] {
    const { change, state } = this.step;
    const cutOff = change.kind === 'readWal' ? change.cutOff : undefined;
    const torn = cutOff ?? state.wal.torn;
    const durable = state.wal.records.filter(({ isDurable }) => isDurable);
    return [
      // A torn record takes the room of several others.
      ...durable
        .slice(torn === undefined ? -shown.durableRecords : -2)
        .map((record) => this.walRecord(record)),
      torn && tornItem(torn, cutOff !== undefined),
    ];
  }

  // --- The database

  private cachedPages({ unsynced, copyBytes }: DatabaseView): Child[] {
    const from = `batch-${this.before.memory?.batch.at(-1)?.revision}`;
    const contents = ({ meta, records }: PageView): string => {
      if (meta !== undefined) return t`\u2192 page ${meta.root}`;
      const [first, last] = [records[0]?.revision, records.at(-1)?.revision];
      if (first === undefined) return '';
      if (!this.hasRevisions) return records.map(({ key }) => key).join(' ');
      return first === last ? t`revision ${first}` : t`revisions ${first}\u2013${last}`;
    };
    const isFocus = this.active[0] === 'cachedDb';
    return [
      row(
        ...unsynced
          .slice(0, shown.cachedPages)
          .map((page) =>
            item(
              `page is-pending`,
              { key: `cached-${page.id}`, from, isFocus },
              this.pageHead(page),
              tag(contents(page)),
            ),
          ),
        unsynced.length > shown.cachedPages ? tag(t`${unsynced.length - shown.cachedPages} more`) : null,
        copyBytes === 0
          ? null
          : item('page is-pending', { key: 'copy', isFocus }, t`a new file`, tag(formatBytes(copyBytes))),
      ),
    ];
  }

  private pageHead(page: PageView): HTMLElement {
    return h(
      'span',
      { class: 'page-head' },
      h('i', { class: `page-${page.kind}` }, String(page.id)),
      pageName(page),
    );
  }

  /** Returns the pages that a commit has just replaced. They are free, but still have their contents. */
  private oldTree(): Child {
    const [{ change, state }, { path, leaves }] = [this.step, this.before.database];
    if (change.kind !== 'metaSynced' || this.hasRevisions) return null;
    const replaced = leaves.filter(({ id }) => !state.database.leaves.some((leaf) => leaf.id === id));
    const pages = [...path, ...replaced].map((page) =>
      item('page is-old', { key: `old-${page.id}`, from: `node-${page.id}` }, this.pageHead(page)),
    );
    return h('div', { class: 'old-tree' }, tag(t`old tree`), ...pages);
  }

  private database(): Child[] {
    const { pages, pageCount, pageBytes, freeCount, consistentIndex, path, leaves, leafCount } =
      this.step.state.database;
    const cells = pages.map((page) =>
      item(
        `cell page-${page.kind}`,
        {
          key: `cell-${page.id}-${page.meta?.txid ?? page.kind}`,
          from: `cached-${page.id}`,
          title: t`page ${page.id}: ${pageName(page)}`,
        },
        String(page.id),
      ),
    );
    const node = (page: PageView): HTMLElement =>
      item(
        'page',
        { key: `node-${page.id}` },
        this.pageHead(page),
        ...page.records.map((record) =>
          h(
            'span',
            {
              class: `record${record.revision === focusRevisionOf(this.step) ? ' is-focus' : ''}`,
              'data-key': `record-${record.revision}`,
            },
            ...this.record(record),
          ),
        ),
      );
    const facts = [
      t`file: ${formatBytes(pageCount * pageBytes)}`,
      t`${freeCount} of ${pageCount} pages free`,
      t`consistent index ${consistentIndex}`,
    ];
    return [
      row(
        tag(t`pages`),
        ...cells,
        pageCount > pages.length ? tag(t`${pageCount - pages.length} more`) : null,
      ),
      this.oldTree(),
      h(
        'div',
        { class: 'tree' },
        h('div', { class: 'tree-path' }, ...path.map(node)),
        h(
          'div',
          { class: 'tree-leaves' },
          leafCount > leaves.length ? tag(t`${leafCount - leaves.length} more`) : null,
          ...leaves.map(node),
        ),
      ),
      h('p', { class: 'part-note db-facts' }, ...facts.map((fact) => h('span', {}, fact))),
    ];
  }
}
