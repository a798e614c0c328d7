/**
 * The live cluster on the start page. A click or tap injects the chosen fault into a machine, and a second
 * one repairs it. The text avoids technical terms, because this is a beginner's first screen.
 */
import type { FaultAction } from '../../sim/faults/schedule.ts';
import { h, svg } from '../drawing/dom.ts';
import { Ring } from '../drawing/ring.ts';
import { Session } from '../drawing/session.ts';
import { palettes, type Theme } from '../drawing/theme.ts';
import { Timeline } from '../drawing/timeline.ts';
import { LiveRun } from '../live/live_run.ts';
import { t } from '../model/text.ts';
import { advancePlayback } from '../panels/stage_pace.ts';
import { newsAt } from '../panels/stage_news.ts';
import '../style/stage.css';

type Tool = 'crash' | 'partition' | 'pause';

/** The empty fault schedule replaces the scenario's nemesis, so that all faults are the visitor's. */
const spec = {
  scenario: 'lesson-leaders-die',
  seed: '1',
  options: { durationMs: 120_000 },
  faultSchedule: [],
};
/** The cluster has elected a leader by then. */
const startNs = 2_200_000_000;
/** The virtual time by which the simulation stays ahead of the animation, so that arrival times are known. */
const aheadNs = 50_000_000;
/** While the animation is stopped, a fault shows its outcome after this much virtual time. */
const settleNs = 4_000_000_000;
/** The timeline shows this much of the past. */
const timelineNs = 20_000_000_000;
/** Limits the animation to about 30 frames per second. */
const frameMsMin = 30;

/**
 * Returns the faults that a tool injects into a machine, or those that repair it. `peers` can still reach it.
 */
function faultsOf(tool: Tool, member: number, peers: readonly number[], isRepair: boolean): FaultAction[] {
  if (tool === 'crash')
    return [isRepair ? { kind: 'restart', member } : { kind: 'crash', member, mode: 'drop' }];
  if (tool === 'pause') return [{ kind: isRepair ? 'resume' : 'pause', member }];
  const kind = isRepair ? 'release' : 'partition';
  return [
    { kind, from: [member], to: peers },
    { kind, from: peers, to: [member] },
  ];
}

/**
 * Runs the cluster inside `place`, with its timeline in `lanes`, until `stop` is aborted. Rejects if the
 * simulator cannot start.
 */
export async function runHomeCluster(
  place: HTMLElement,
  lanes: HTMLElement,
  theme: Theme,
  stop: AbortSignal,
): Promise<void> {
  const openRun = (): Promise<LiveRun> => LiveRun.open({ spec, toNs: startNs + aheadNs }, stop);
  const cluster = new HomeCluster(place, theme, await openRun(), openRun);
  lanes.append(new Timeline(cluster.session, theme).element);
  cluster.start();
}

/** Explains the marks that have no label in the picture. */
function key(): HTMLElement {
  const item = (kind: string, sample: string, meaning: string): HTMLElement =>
    h('li', {}, h('span', { class: `home-mark ${kind}` }, sample), meaning);
  return h(
    'ul',
    { class: 'home-key', 'aria-label': t`Key to the picture` },
    item('stored', 'x = 1', t`stored`),
    item('absent', t`no ${'x'}`, t`nothing stored yet`),
    item('pending', 'x = 1', t`not agreed yet`),
    item('old', t`${'x = 1'} · old`, t`missed a change`),
    item('arc', '', t`time until it asks to be chosen`),
  );
}

class HomeCluster {
  readonly session: Session;
  private readonly place: HTMLElement;
  private readonly theme: Theme;
  private readonly openRun: () => Promise<LiveRun>;
  private live: LiveRun;
  private readonly picture = svg('svg', {
    role: 'group',
    'aria-label': t`Five machines. Choose one to break it.`,
  }) as SVGSVGElement;
  private readonly news = h('p', { class: 'home-news' });
  private readonly health = h('p', { class: 'home-health', role: 'status' });
  private readonly go = h('button', {
    type: 'button',
    class: 'plain',
    onclick: () => this.play(!this.isPlaying),
  });
  /** The fault of each machine that has one. */
  private readonly broken = new Map<number, Tool>();
  private tool: Tool = 'crash';
  private atNs = startNs;
  private isPlaying = false;
  /** The requests to the simulator, which run one after another. */
  private queue: Promise<unknown> = Promise.resolve();
  private queued = 0;

  constructor(place: HTMLElement, theme: Theme, live: LiveRun, openRun: () => Promise<LiveRun>) {
    this.place = place;
    this.theme = theme;
    this.live = live;
    this.session = new Session(live.model);
    this.session.live = true;
    this.openRun = openRun;
  }

  start(): void {
    const { picture } = this;
    const labels = { crash: t`Switch off`, partition: t`Disconnect`, pause: t`Pause` };
    const tools = (Object.keys(labels) as Tool[]).map((tool) =>
      h(
        'label',
        {},
        h('input', {
          type: 'radio',
          name: 'tool',
          checked: tool === this.tool,
          onchange: () => (this.tool = tool),
        }),
        labels[tool],
      ),
    );
    this.place.replaceChildren(
      h(
        'div',
        { class: 'home-tools', role: 'radiogroup', 'aria-label': t`How to break a machine` },
        ...tools,
      ),
      this.health,
      picture,
      h('div', { class: 'home-playback' }, this.news, this.go),
      key(),
    );
    picture.addEventListener('click', ({ target }) => this.choose(target));
    picture.addEventListener('keydown', (event) => {
      if ((event.key === 'Enter' || event.key === ' ') && this.choose(event.target)) event.preventDefault();
    });
    this.theme.onChange(() => this.draw());
    new ResizeObserver(() => this.draw()).observe(picture);
    this.play(!matchMedia('(prefers-reduced-motion: reduce)').matches);
    this.animate(performance.now());
  }

  private play(isPlaying: boolean): void {
    this.isPlaying = isPlaying;
    this.go.textContent = isPlaying ? t`Stop animation` : t`Play animation`;
  }

  private enqueue(work: () => Promise<unknown>): void {
    this.queued++;
    // A failed request means that the page has been left, and the simulator closed.
    this.queue = this.queue
      .then(work)
      .catch(() => undefined)
      .finally(() => this.queued--);
  }

  private animate(lastMs: number): void {
    requestAnimationFrame((nowMs) => {
      if (!this.place.isConnected) return;
      if (nowMs - lastMs < frameMsMin) return this.animate(lastMs);
      if (this.isPlaying) this.advance(Math.min(100, nowMs - lastMs));
      this.animate(nowMs);
    });
  }

  private advance(elapsedMs: number): void {
    const { live } = this;
    const { model } = live;
    this.atNs = Math.min(model.durationNs, advancePlayback(model, this.atNs, elapsedMs, 'glance'));
    if (this.queued === 0 && model.durationNs - this.atNs < aheadNs)
      this.enqueue(() => (live.over ? this.startOver() : live.until(() => false, aheadNs)));
    this.draw();
  }

  private async startOver(): Promise<void> {
    const next = await this.openRun();
    this.live.close();
    [this.live, this.atNs] = [next, startNs];
    this.broken.clear();
  }

  /** Breaks or repairs a machine. Returns false if `target` is none. */
  private choose(target: EventTarget | null): boolean {
    const member = Number(target instanceof SVGElement ? target.dataset['lane'] : undefined);
    if (!this.live.model.machines.some(({ id }) => id === member)) return false;
    const { tool } = this;
    this.enqueue(async () => {
      if (this.live.over) await this.startOver();
      const { live, broken } = this;
      const present = broken.get(member);
      const peers = [...live.model.machines, ...live.model.clients]
        .map(({ id }) => id)
        .filter((id) => id !== member && broken.get(id) !== 'partition');
      await live.act(faultsOf(present ?? tool, member, peers, present !== undefined), live.nowNs);
      if (present === undefined) broken.set(member, tool);
      else broken.delete(member);
      // The fault lands where the simulation is, so playback skips its lead.
      this.atNs = live.nowNs + 1;
      if (!this.isPlaying) await live.until(() => false, settleNs).then(() => (this.atNs = live.nowNs));
      this.draw();
    });
    return true;
  }

  private draw(): void {
    const { model } = this.live;
    new Ring(this.picture, model, this.atNs, { palette: palettes[this.theme.name], plain: 'glance' }).draw();
    if (model !== this.session.model) {
      this.session.grow(model);
      this.session.show({ startNs: Math.max(0, model.durationNs - timelineNs), endNs: model.durationNs });
    }
    const [all, working] = [model.machines.length, model.machines.length - this.broken.size];
    const isStuck = 2 * working <= all;
    const health =
      working === all
        ? t`Click or tap a machine to break it.`
        : isStuck
          ? t`Only ${working} of ${all} work, so they store nothing new. Tap one to repair it.`
          : t`${working} of ${all} work: enough to go on. Break more, or tap one to repair it.`;
    if (this.health.textContent !== health) this.health.textContent = health;
    this.health.classList.toggle('stuck', isStuck);
    const news = newsAt(model, this.atNs, 'glance');
    if (this.news.textContent !== news) this.news.textContent = news;
  }
}
