/**
 * The stage: a run as a film, in the place of the lanes. Its time slows down by itself while something happens, and runs on when nothing does.
 *
 *     heartbeats ......  a crash   silence ......  votes, there and back   heartbeats ......
 *     half real time     rests     half real time  a second for each way   half real time
 *
 * A live run goes on only as far as the stage needs it. In a lesson the film stops where the question is asked, and may show two runs side by side. A link may name the moment at which
 * it rests (`t`, in ns), and ask for nothing but the stage (`embed`).
 */
import { Kind, roleNames } from '../../sim/trace/kinds.ts';
import { momentText } from '../../sim/base/moment_text.ts';
import { button, h, svg } from '../drawing/dom.ts';
import { isShown, phoneShape, type Plain, plainAnswer, plainCall, Ring } from '../drawing/ring.ts';
import type { Session } from '../drawing/session.ts';
import { palettes, type Theme } from '../drawing/theme.ts';
import { eventSentence } from '../model/event_words.ts';
import { Role } from '../model/members.ts';
import { Group, messagesTouching, visibleEndNs } from '../model/messages.ts';
import type { RunModel } from '../model/run_model.ts';
import { linkWords } from '../model/run_source.ts';
import { later, reasonOf, t, translated, translatedMessage } from '../model/text.ts';
import { lowerBound } from '../model/trace.ts';
import '../style/lesson.css';

/** Virtual ns in a real ms, while nothing happens. */
const usualRate = 500_000;
/** Real ms for one way of a vote, and of any other message. */
const voteMs = 1000;
const messageMs = 350;
/** With more operations a second, entries are no events: the film would never get anywhere. */
const calmOperationsMax = 6;
/** How far a live run is ahead, so that it is known when messages arrive. */
const leadNs = 30_000_000;

/** Where the film is after so much real time. It never passes over the beginning of what it slows down for. */
export function filmAfter(
  { messages, flags, operations }: RunModel,
  atNs: number,
  elapsedMs: number,
  plain: Plain | null = null,
): number {
  const { startNs } = operations.columns;
  const isCalm = lowerBound(startNs, atNs + 1e9) - lowerBound(startNs, atNs - 1e9) <= 2 * calmOperationsMax;
  let aimNs = atNs + usualRate * elapsedMs;
  const slowFor = (fromNs: number, forNs: number, realMs: number): void => {
    if (fromNs + forNs > atNs)
      aimNs = Math.min(
        aimNs,
        Math.max(atNs, fromNs) + (Math.max(forNs, messages.typicalFlightNs) * elapsedMs) / realMs,
      );
  };
  for (const row of messagesTouching(messages, atNs, aimNs, 2000)) {
    const [group, sentNs] = [messages.groups[row], messages.sentNs[row] as number];
    if (!isShown(group, plain)) continue;
    if (group === Group.vote || (isCalm && group !== Group.heartbeat && messages.ownTypes?.length === 0))
      slowFor(sentNs, visibleEndNs(messages, row) - sentNs, group === Group.vote ? voteMs : messageMs);
  }
  for (const flag of flags) slowFor(flag.atNs, messages.typicalFlightNs, voteMs);
  return aimNs;
}

/** The last fault, candidacy or election until then, in words. `isAsking`: not what the checkers have found, nor what a crash does to a disk. */
export function newsAt(model: RunModel, atNs: number, plain: Plain | null, isAsking = false): string {
  if (plain !== null) {
    for (let event = lowerBound(model.trace.timesNs, atNs + 1) - 1; event >= 0; event--) {
      const news = plain === 'glance' ? everydayNews(model, event) : plainNews(model, event, plain);
      if (news !== '') return news;
    }
    return t`The machines start`;
  }
  const flag = model.flags.findLast(
    (each) => each.atNs <= atNs && !(isAsking && (each.kind === 'violation' || each.kind === 'goal')),
  );
  const description =
    isAsking && flag?.shortDescription?.messageId === 'fault/crash-short'
      ? flag.shortDescription
      : flag?.description;
  const { campaign, leader } = model.rare.get(-1) ?? {};
  const event = Math.max(
    ...[campaign, leader].map((index) => index?.refs[lowerBound(index.timesNs, atNs + 1) - 1] ?? -1),
  );
  return event > (flag?.event ?? -1)
    ? eventSentence(model, event)
    : translatedMessage(description) || translated(flag?.words ?? later('The machines start.'));
}

/** An event in the words of a beginner; '' for one that is no news. */
function plainNews({ trace, info, operations, lives }: RunModel, event: number, plain: Plain): string {
  const name = info.lanes[trace.lanes[event] as number]?.name ?? '';
  switch (trace.kinds[event]) {
    case Kind.crash:
      return t`${name} dies`;
    case Kind.boot:
      return trace.arg(event, 0) > 1 ? t`${name} starts again` : '';
    case Kind.pause:
      return t`${name} is paused`;
    case Kind.resume:
      return t`${name} goes on`;
    case Kind.fault:
      if (trace.text(event, 0).includes('"heal"')) return t`The network is whole again`;
      return trace.text(event, 0).includes('"cut"') ? t`The network breaks` : '';
    case Kind.role: {
      const role = plain === 'copies' ? '' : roleNames[trace.arg(event, 0)];
      const before = lives.get(trace.lanes[event] as number)?.roles.findLast((span) => span.event < event);
      const givesWay =
        role === 'follower' && before?.role === Role.leader && before.endNs === trace.timesNs[event];
      return role === 'leader' || role === 'candidate' || givesWay
        ? t`${name} becomes ${translated(role)}`
        : '';
    }
    case Kind.invoke:
    case Kind.return: {
      const operation = operations.byId(trace.arg(event, 0));
      if (operation === undefined) return '';
      return event === operation.invokeEvent
        ? t`${name} asks: ${translated(plainCall(operation))}`
        : t`${name} hears: ${translated(plainAnswer(operation))}`;
    }
    default:
      return '';
  }
}

/** The same for somebody who has not been told any word yet. */
function everydayNews({ trace, info, operations }: RunModel, event: number): string {
  const [name, kind] = [info.lanes[trace.lanes[event] as number]?.name ?? '', trace.kinds[event]];
  const role = kind === Kind.role ? roleNames[trace.arg(event, 0)] : '';
  if (role === 'candidate') return t`${name} asks the others to choose it`;
  if (role === 'leader') return t`${name} is chosen to decide`;
  if (kind === Kind.crash) return t`${name} breaks down`;
  if (kind === Kind.boot && trace.arg(event, 0) > 1) return t`${name} starts again`;
  const words = kind === Kind.invoke ? operations.byId(trace.arg(event, 0))?.words : undefined;
  return words === undefined ? '' : t`${name} asks them to keep ${words.slice('put '.length)}`;
}

/** A lesson's question that has no answer yet. */
interface Asked {
  readonly stopsBefore?: boolean;
}

/** Where a lesson's film rests for an event. What a message brings about has the time of its arrival, and is mostly what is asked. */
export function restNs({ trace }: RunModel, event: number, asked: Asked | undefined): number {
  return (
    (trace.timesNs[event] as number) -
    Number(trace.kinds[event] === Kind.deliver || asked?.stopsBefore === true)
  );
}

/** What a lesson puts on the stage. */
export interface Cast {
  readonly plain: Plain | null;
  /** A second run beside the first, and what the two are called. */
  readonly pair: { readonly second: Session; readonly names: readonly string[] } | null;
  readonly asked: () => Asked | undefined;
}

/** Beyond the first lessons a step may span seconds and hundreds of messages. Its film is hurried so that it takes no longer than this. */
const stepMsMax = 7000;

/** How long the film between two moments takes, in real ms; up to a few minutes. */
function filmMs(model: RunModel, fromNs: number, toNs: number): number {
  let ms = 0;
  for (let atNs = fromNs; atNs < toNs && ms < 300_000; ms += 100) atNs = filmAfter(model, atNs, 100);
  return ms;
}

/** A link that is pulled gets so much delay for each pixel, and from so many on. */
const [pulledMs, pullMin] = [2, 10];

/** A machine, or its link `to` another, which may have been pulled. */
export interface Pointed {
  readonly lane: number;
  readonly to?: number;
  readonly delayMs?: number;
  /** Where it is in the window. */
  readonly box: DOMRect;
}

interface StageHost {
  /** It takes their place. */
  readonly lanes: HTMLElement;
  readonly live: {
    readonly over: boolean;
    pause(): void;
    until(holds: () => boolean, forNs: number): Promise<void>;
  } | null;
  readonly actOn: (pointed: Pointed, atNs: number) => void;
  /** The address that leads to this run; null if there is none. */
  readonly address: () => Promise<URL | null>;
}

/** Large type and no tools, on the whole screen. It belongs to the window and not to a run: it lasts from one lesson to the next. */
function present(): void {
  const root = document.documentElement;
  const leave = (): void => {
    root.classList.remove('presenting');
    place.remove();
    removeEventListener('keydown', onKey, true);
    if (document.fullscreenElement !== null) void document.exitFullscreen();
  };
  const onKey = (event: KeyboardEvent): void => {
    if (event.key !== 'Escape' || document.querySelector('dialog[open], .act-menu:not([hidden])') !== null)
      return;
    event.stopPropagation();
    leave();
  };
  const leaver = button('\u00d7', t`Stop presenting (Esc)`, leave, 'plain leave-presenting');
  const place = h('nav', { 'aria-label': t`Presenting` }, leaver);
  root.classList.add('presenting');
  document.body.append(place);
  addEventListener('keydown', onKey, true);
  // Where the browser refuses, the window has to do.
  if (document.fullscreenEnabled) root.requestFullscreen().catch(() => undefined);
  (
    document.querySelector<HTMLElement>('.lesson') ?? document.querySelector<HTMLElement>('.ring-view')
  )?.focus();
}

export class Stage {
  private readonly session: Session;
  private readonly theme: Theme;
  private readonly host: StageHost;
  private readonly element: HTMLElement;
  private readonly picture = svg('svg', {
    role: 'group',
    'aria-label': t`The machines and their messages`,
  }) as SVGSVGElement;
  private readonly news = h('p', { class: 'ring-news', role: 'status' });
  private readonly clock = h('b', {});
  private readonly slider = h('input', {
    type: 'range',
    min: 0,
    step: 1,
    'aria-label': t`Time, in milliseconds`,
  });
  private readonly speed = h(
    'select',
    { 'aria-label': t`Speed` },
    ...[0.25, 1, 4].map((value) => h('option', { value, selected: value === 1 }, `${value} \u00d7`)),
  );
  private readonly go = h('button', {
    type: 'button',
    class: 'plain ring-go',
    onclick: () => this.play(!this.isPlaying),
  });
  private plain: Plain | null = null;
  private pair: Cast['pair'] = null;
  private asked: Cast['asked'] = () => undefined;
  private readonly pictures = h('div', { class: 'ring-pictures' }, h('figure', {}, this.picture));
  private readonly otherPicture = svg('svg', { 'aria-hidden': 'true' }) as SVGSVGElement;
  private hurry = 1;
  /** What the link asks for; the moment holds for the first look only. */
  private readonly words = linkWords(new URL(location.href));
  private atNs = 0;
  private isPlaying = false;
  private isFetching = false;
  private frame = 0;

  constructor(session: Session, theme: Theme, host: StageHost) {
    this.session = session;
    this.theme = theme;
    this.host = host;
    const [back, forth] = [
      button('\u2039', t`Event before`, () => this.step(-1)),
      button('\u203a', t`Next event`, () => this.step(1)),
    ];
    const bar = h(
      'div',
      { class: 'ring-bar' },
      back,
      this.go,
      forth,
      this.slider,
      this.clock,
      this.speed,
      button(t`Share`, t`Share this moment: link, QR code, picture, clip`, () => void this.share()),
      button(t`Present`, t`Present: large type, full screen`, present, 'plain ring-present'),
      button(t`Lanes`, t`Lanes again (S)`, () => this.toggle(), 'plain ring-tool'),
    );
    this.element = h(
      'section',
      { class: 'ring-view', tabindex: -1, 'aria-label': t`The stage` },
      this.news,
      this.pictures,
      bar,
    );
    this.slider.addEventListener('input', () => this.restAt(this.slider.valueAsNumber * 1e6));
    this.picture.addEventListener('click', ({ target }) => this.actOn(target));
    this.picture.addEventListener('pointerdown', (event) => this.pull(event));
    this.element.addEventListener('keydown', (event) => this.onKey(event));
    session.onChange((change) => {
      if (!this.element.isConnected) return;
      if (change === 'selection') this.follow();
      if (change === 'table' && !this.isInLesson && !this.words.has('embed')) this.leaveForTable();
    });
    theme.onChange(() => this.draw());
    new ResizeObserver(() => this.draw()).observe(this.picture);
  }

  set({ plain, pair, asked }: Cast, isWanted: boolean): void {
    this.asked = asked;
    this.plain = plain;
    this.pair = pair;
    if (pair !== null) {
      const figure = (picture: Element, at: number) =>
        h('figure', {}, h('figcaption', {}, pair.names[at]), picture);
      this.pictures.replaceChildren(...[this.picture, this.otherPicture].map(figure));
      pair.second.onChange((change) => change === 'selection' && this.element.isConnected && this.follow());
    }
    if (this.element.isConnected) this.draw();
    else if (isWanted) this.toggle();
  }

  /** Of two runs the one that a step speaks of. */
  private get looking(): Session {
    return this.pair !== null && this.pair.second.selected >= 0 ? this.pair.second : this.session;
  }

  toggle(): void {
    const { element, host, session } = this;
    host.lanes.closest('.run')?.classList.toggle('on-stage', !element.isConnected);
    if (element.isConnected) {
      element.remove();
      if (document.activeElement === document.body) host.lanes.querySelector<HTMLElement>('.stage')?.focus();
      if (!this.isInLesson)
        session.reveal(Math.max(0, lowerBound(session.model.trace.timesNs, this.atNs) - 1));
      return;
    }
    host.lanes.after(element);
    host.live?.pause();
    this.atNs = host.live === null ? session.window.startNs : session.model.durationNs;
    // A frame must not take the keyboard from the page around it.
    if (this.words.has('embed')) element.closest('.run')?.classList.add('embedded');
    else if (host.lanes.closest('.in-lesson') === null) element.focus();
    const linkedNs = Number(this.words.get('t') ?? Number.NaN);
    this.words.delete('t');
    if (linkedNs >= 0) this.restAt(linkedNs);
    else this.follow();
  }

  /** The table lies below the lanes: who asks for it here wants to see it. */
  private leaveForTable(): void {
    this.toggle();
    this.session.showTable(true);
  }

  private async share(): Promise<void> {
    this.play(false);
    const { session, theme, plain, endNs } = this;
    const [{ model }, atNs, speed] = [session, Math.ceil(this.atNs), Number(this.speed.value)];
    try {
      const [{ openSharing }, address] = await Promise.all([import('./stage_share.ts'), this.host.address()]);
      const film = {
        model,
        plain,
        atNs,
        endNs,
        palette: palettes[theme.name],
        link: address === null ? null : this.linkTo(address, atNs),
        newsAt: (ns: number) => newsAt(model, ns, plain, this.asked() !== undefined),
        after: (ns: number, elapsedMs: number) => filmAfter(model, ns, elapsedMs * speed, plain),
      };
      openSharing(film, this.element);
    } catch (error) {
      this.news.textContent = t`It cannot be shared: ${reasonOf(error)}`;
    }
  }

  private linkTo(address: URL, atNs: number): string {
    const words = new URLSearchParams(address.hash.slice(1));
    for (const name of ['stage', 't', 'shown', 'sel']) words.delete(name);
    words.set('t', String(atNs));
    const isAnswered = document.querySelector('.lesson-answer') !== null;
    return new URL(`#${words.toString()}${isAnswered ? '&shown' : ''}&stage`, address).href;
  }

  private get isInLesson(): boolean {
    return this.plain !== null || this.host.lanes.closest('.in-lesson:not(.lesson-over)') !== null;
  }

  private get endNs(): number {
    const [{ model, selected }, { window }] = [this.looking, this.session];
    if (!this.isInLesson) return model.durationNs;
    return selected < 0 ? window.startNs : restNs(model, selected, this.asked());
  }

  /** To the selected event: in a lesson by playing what leads to it. */
  private follow(): void {
    const [{ model, selected }, { window }] = [this.looking, this.session];
    const isStill = matchMedia('(prefers-reduced-motion: reduce)').matches;
    if (isStill || (selected >= 0 && !this.isInLesson))
      return this.restAt(model.trace.timesNs[selected] ?? this.atNs);
    if (this.atNs < window.startNs || this.atNs > this.endNs) this.atNs = window.startNs;
    if (this.isInLesson && this.plain === null)
      this.hurry = Math.max(1, filmMs(model, this.atNs, this.endNs) / stepMsMax);
    else this.hurry = 1;
    this.play(true);
  }

  private restAt(atNs: number): void {
    this.atNs = Math.min(atNs, this.endNs);
    this.play(false);
  }

  private step(direction: 1 | -1): void {
    const { timesNs } = this.looking.model.trace;
    this.restAt(
      timesNs[direction > 0 ? lowerBound(timesNs, this.atNs + 1) : lowerBound(timesNs, this.atNs) - 1] ??
        this.atNs,
    );
  }

  private play(isPlaying: boolean): void {
    this.isPlaying = isPlaying;
    this.go.textContent = isPlaying ? t`Pause` : t`Play`;
    cancelAnimationFrame(this.frame);
    if (isPlaying && this.host.live === null && this.atNs >= this.endNs)
      this.atNs = this.session.window.startNs;
    this.turn(performance.now());
  }

  private turn(lastMs: number): void {
    this.draw();
    if (!this.isPlaying || !this.element.isConnected) return;
    this.frame = requestAnimationFrame((nowMs) => {
      const { live } = this.host;
      const elapsedMs = Math.max(0, Math.min(100, nowMs - lastMs)) * Number(this.speed.value) * this.hurry;
      this.atNs = Math.min(this.endNs, filmAfter(this.looking.model, this.atNs, elapsedMs, this.plain));
      if (live?.over !== false && this.atNs >= this.endNs) return this.play(false);
      if (live !== null && !this.isFetching && this.endNs - this.atNs < leadNs) {
        this.isFetching = true;
        void live.until(() => false, leadNs).finally(() => (this.isFetching = false));
      }
      this.turn(nowMs);
    });
  }

  private draw(): void {
    const {
      picture,
      atNs,
      session: { model },
    } = this;
    if (!picture.isConnected) return;
    const { plain } = this;
    const { pair, looking, pictures } = this;
    if (pair !== null) pictures.dataset['looking'] = looking === this.session ? 'first' : 'second';
    // From this shape on, logs below the ring leave it larger than logs beside it.
    const isUpright = picture.clientHeight > 0.85 * picture.clientWidth;
    const view = { palette: palettes[this.theme.name], isUpright, plain, hasLogs: pair === null };
    new Ring(picture, model, atNs, { ...view, phone: phoneShape(picture) }).draw();
    if (pair !== null) {
      new Ring(this.otherPicture, pair.second.model, atNs, {
        ...view,
        phone: phoneShape(this.otherPicture),
      }).draw();
    }
    const news = newsAt(looking.model, atNs, plain, this.asked() !== undefined);
    if (this.news.textContent !== news) this.news.textContent = news;
    this.clock.textContent = momentText(Math.round(atNs / 1e6) * 1e6);
    Object.assign(this.slider, { max: Math.ceil(this.endNs / 1e6), value: Math.round(atNs / 1e6) });
  }

  /** False if that is no machine. */
  private actOn(target: EventTarget | null): boolean {
    const lane = target instanceof SVGElement ? target.dataset['lane'] : undefined;
    if (lane === undefined) return false;
    this.host.actOn({ lane: Number(lane), box: (target as Element).getBoundingClientRect() }, this.actsAtNs);
    return true;
  }

  private get actsAtNs(): number {
    return this.host.live === null ? Math.round(this.atNs) : this.endNs;
  }

  /** A link that is pulled aside gets slower, the further the more. One that is only clicked has its menu; so it has by the keyboard, from its machine's. */
  private pull({ target, clientX, clientY, button: pressed }: PointerEvent): void {
    const [from, to] = (target instanceof SVGElement ? target.dataset['link'] : undefined)?.split(' ') ?? [];
    if (to === undefined || pressed !== 0) return;
    const pulling = new AbortController();
    const delayMs = (now: PointerEvent): number =>
      Math.floor(Math.hypot(now.clientX - clientX, now.clientY - clientY) / pullMin) * pullMin * pulledMs;
    const note = h('p', { class: 'ring-pull', 'aria-hidden': 'true' });
    const on = (
      name: 'pointermove' | 'pointerup' | 'pointercancel',
      then: (now: PointerEvent) => void,
    ): void => addEventListener(name, then, { signal: pulling.signal });
    pulling.signal.addEventListener('abort', () => note.remove());
    on('pointermove', (now) => {
      note.textContent = t`delay: ${delayMs(now)} ms`;
      // The further right, the more of it is left of the pointer: it stays in the window.
      const translate = `${(-100 * now.clientX) / innerWidth}%`;
      Object.assign(note.style, { left: `${now.clientX}px`, top: `${now.clientY}px`, translate });
      document.body.append(note);
    });
    on('pointercancel', () => pulling.abort());
    on('pointerup', (now) => {
      pulling.abort();
      const box = new DOMRect(now.clientX, now.clientY);
      this.host.actOn({ lane: Number(from), to: Number(to), delayMs: delayMs(now), box }, this.actsAtNs);
    });
  }

  private onKey(event: KeyboardEvent): void {
    const { key, target } = event;
    if (target !== this.element && !(target instanceof SVGElement)) return;
    if (key === 'ArrowLeft' || key === 'ArrowRight') this.step(key === 'ArrowLeft' ? -1 : 1);
    else if (key !== ' ' && key !== 'Enter') return;
    else if (!this.actOn(target)) this.play(!this.isPlaying);
    event.preventDefault();
    event.stopPropagation();
  }
}
