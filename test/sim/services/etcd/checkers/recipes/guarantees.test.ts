/**
 * Complements definitions.test.ts with the guarantees that are defined over all pairs of observations or all
 * instants.
 */
import { describe, it } from 'vitest';
import type { TextInput, TextOperation } from '../../../../../../sim/checkers/history/operation.ts';
import { checkTextStore } from '../../../../../../sim/checkers/linearizability/texts.ts';
import { checkBarrier, checkGate } from '../../../../../../sim/services/etcd/checkers/recipes/barriers.ts';
import { checkRegistrations } from '../../../../../../sim/services/etcd/checkers/recipes/discovery.ts';
import {
  checkExclusion,
  checkObservers,
  checkSoleOwner,
} from '../../../../../../sim/services/etcd/checkers/recipes/exclusion.ts';
import { checkFollowers } from '../../../../../../sim/services/etcd/checkers/recipes/followers.ts';
import type { V2Kind, V2Operation } from '../../../../../../sim/services/etcd/checkers/v2/operation.ts';
import { checkV2History } from '../../../../../../sim/services/etcd/checkers/v2/watches.ts';
import { runs } from '../../../../../support/runs.ts';
import type { Draw } from '../../../../checkers/linearizability/histories.ts';
import { expectAgreement, expectSame, type Sample, upTo } from '../../../../checkers/objects/definition.ts';

const histories = runs(500, 100_000);

/** Generates two to six valid items, and mutates one of them half of the time. */
function generate<Item>(
  draw: Draw,
  truth: (at: number) => Item,
  corrupt: (item: Item) => NoInfer<Partial<Item>>,
): Item[] {
  const count = 2 + draw(5);
  const mutated = draw(2 * count);
  return upTo(count).map((at) => {
    const item = truth(at);
    return at === mutated ? { ...item, ...corrupt(item) } : item;
  });
}

function allPairs<Item>(items: readonly Item[], holds: (earlier: Item, later: Item) => boolean): boolean {
  return items.every((later, at) => items.slice(0, at).every((earlier) => holds(earlier, later)));
}

const moments = upTo(40);

describe('the checker agrees with the definition on small histories', () => {
  it('of a resource that a lock protects', () => {
    expectSame(histories, (draw) => {
      const uses = generate(
        draw,
        (at) => ({ resource: `${draw(4) >> 1}`, token: at, ns: at, accepted: draw(5) > 0 }),
        () => ({ token: draw(2) * 7 - 1 }),
      );
      const wanted = allPairs(
        uses,
        (a, b) => a.resource !== b.resource || !a.accepted || !b.accepted || a.token <= b.token,
      );
      return [uses, wanted, checkExclusion([], uses.toReversed()).violations.length === 0];
    });
  });

  it('of owners with live sessions', () => {
    expectSame(histories, (draw) => {
      const holds = generate(
        draw,
        (at) => ({ resource: 'a', owner: '', token: at >> 1, fromNs: 4 * at, untilNs: 4 * at + 1 + draw(4) }),
        ({ fromNs, untilNs }) => ({
          fromNs: fromNs - draw(Math.min(8, fromNs + 1)),
          untilNs: untilNs + draw(8),
        }),
      );
      const wanted = moments.every((ns) =>
        allPairs(
          holds.filter(({ fromNs, untilNs }) => fromNs <= ns && ns < untilNs),
          (a, b) => a.token === b.token,
        ),
      );
      return [holds, wanted, checkSoleOwner(holds).length === 0];
    });
  });

  it('of election observers', () => {
    const proclamations = upTo(6).map((at) => ({ election: 'e', value: `v${at}` }));
    expectSame(histories, (draw) => {
      const seen = generate(
        draw,
        (at) => ({ election: 'e', observer: `${draw(2)}`, token: at >> 1, modRevision: at, value: `v${at}` }),
        () => [{ token: draw(4) }, { modRevision: draw(6) }, { value: `v${draw(9)}` }][draw(3)] ?? {},
      );
      const wanted =
        seen.every(({ value }) => proclamations.some((each) => each.value === value)) &&
        allPairs(seen, (a, b) => a.modRevision !== b.modRevision || a.value === b.value) &&
        allPairs(
          seen,
          (a, b) => a.observer !== b.observer || (a.token - b.token || a.modRevision - b.modRevision) <= 0,
        );
      return [seen, wanted, checkObservers(proclamations, seen).length === 0];
    });
  });

  it('of a barrier', () => {
    expectSame(histories, (draw) => {
      const passages = generate(
        draw,
        (at) => ({
          round: 'r',
          participant: `${at % 3}`,
          callNs: draw(6),
          returnNs: draw(5) === 0 ? null : 5 + draw(6),
        }),
        ({ callNs }) => (draw(2) === 0 ? { returnNs: callNs } : { round: 'other' }),
      );
      const count = Math.min(passages.length, 2 + draw(2));
      const wanted = passages.every(({ round, returnNs }) => {
        const came = passages.filter((each) => each.round === round && each.callNs <= (returnNs ?? 0));
        return returnNs === null || new Set(came.map(({ participant }) => participant)).size >= count;
      });
      return [passages, wanted, checkBarrier(passages, count).length === 0];
    });
  });

  it('of a gate', () => {
    expectSame(histories, (draw) => {
      const closures = [0, 12].map((ns) => ({
        gate: 'g',
        callNs: ns,
        returnNs: draw(5) === 0 ? null : ns + 2,
        releasedNs: ns + 5 + draw(5),
      }));
      const crossings = generate(
        draw,
        () => ({ gate: 'g', participant: '', callNs: draw(22), returnNs: 22 }),
        ({ callNs }) => ({ returnNs: callNs + draw(3) }),
      );
      const mayBeOpen = (ns: number): boolean =>
        closures.every(({ returnNs, releasedNs }) => returnNs === null || ns <= returnNs || releasedNs <= ns);
      const wanted = crossings.every(({ callNs, returnNs }) =>
        moments.slice(callNs, returnNs + 1).some(mayBeOpen),
      );
      return [[closures, crossings], wanted, checkGate(closures, crossings).length === 0];
    });
  });

  it('of followers', () => {
    expectSame(histories, (draw) => {
      const views = generate(
        draw,
        (at) => ({ follower: `${draw(2)}`, revision: at >> 1, content: `${at >> 1}` }),
        () => (draw(2) === 0 ? { revision: draw(4) } : { content: `${draw(4)}` }),
      );
      const last = { content: `${(views.length - 1) >> 1}`, followers: [views.at(-1)?.follower ?? ''] };
      const wanted =
        allPairs(views, (a, b) => a.follower !== b.follower || a.revision <= b.revision) &&
        allPairs(views, (a, b) => a.revision !== b.revision || a.content === b.content) &&
        views.at(-1)?.content === last.content;
      return [[views, last], wanted, checkFollowers(views, last).length === 0];
    });
  });

  it('of services that registered once', () => {
    expectSame(histories, (draw) => {
      const limits = { calmNs: draw(4) === 0 ? null : draw(20), slackNs: draw(4) };
      const lives = generate(
        draw,
        (at) => {
          const [renewedNs, ttlNs, isCrash] = [1 + draw(6), 3 + draw(6), draw(2) === 0];
          const [crashedNs, leftNs] = isCrash ? [renewedNs + draw(3), null] : [null, renewedNs + draw(3)];
          return {
            instance: `${at}`,
            renewedNs,
            lease: '7',
            ttlNs,
            crashedNs,
            leftNs,
            goneNs: leftNs ?? renewedNs + ttlNs,
          };
        },
        () => ({ goneNs: draw(8) === 0 ? Infinity : 1 + draw(30) }),
      );
      const wanted = lives.every(({ renewedNs, ttlNs, crashedNs, leftNs, goneNs }) =>
        moments.every((ns) => {
          if (ns >= goneNs) return ns >= renewedNs + ttlNs || ns >= (leftNs ?? Infinity);
          return ns < (limits.calmNs ?? Infinity) || ns < (crashedNs ?? Infinity) + ttlNs + limits.slackNs;
        }),
      );
      const sightings = lives
        .flatMap(({ instance, goneNs }) =>
          [0, goneNs].map((ns) => ({ watcher: 'w', instance, listed: ns === 0, ns })),
        )
        .filter(({ ns }) => ns < Infinity);
      return [[lives, limits], wanted, checkRegistrations(lives, sightings, limits).length === 0];
    });
  });

  it('of appendable strings', { tags: 'slow' }, () => {
    const texts: Sample<string, TextInput, string | null> = {
      initial: '',
      transitions: (held, { kind, value }) => [
        kind === 'get' ? [held, held] : [null, kind === 'put' ? value : held + value],
      ],
      inputs: (draw) => ({
        kind: (['put', 'append'] as const)[draw(4)] ?? 'get',
        key: 'k',
        value: 'ab'.charAt(draw(2)),
      }),
      corrupt: ({ input }, draw) =>
        input.kind === 'get' ? { output: 'abab'.slice(draw(3), draw(5)) } : { callNs: 0, returnNs: 9 },
    };
    expectAgreement(
      texts,
      (history) => {
        const operations = history.map(({ output, ...rest }, id): TextOperation => ({
          ...rest,
          id,
          process: id,
          callSequence: 0,
          returnSequence: 1,
          outcome: output === undefined ? { status: 'unknown' } : { status: 'ok', output },
        }));
        return checkTextStore(operations, { stepsMax: 100_000 }).verdict === 'linearizable';
      },
      histories,
    );
  });

  it('of one key of the v2 API, by its values', { tags: 'slow' }, () => {
    type V2Result = { readonly error: number } | { readonly node: { readonly value?: string } };
    const types: V2Kind[] = ['get', 'get', 'set', 'create', 'update', 'compareAndSwap', 'delete'];
    const key: Sample<string | null, { type: V2Kind; value?: string; prevValue?: string }, V2Result> = {
      initial: null,
      transitions: (held, { type, value = '', prevValue = held }) => {
        if (held === null && type !== 'set' && type !== 'create') return [[{ error: 100 }, held]];
        if (held !== null && type === 'create') return [[{ error: 105 }, held]];
        if (prevValue !== held) return [[{ error: 101 }, held]];
        if (type === 'get') return [[{ node: { value: held ?? '' } }, held]];
        return [type === 'delete' ? [{ node: {} }, null] : [{ node: { value } }, value]];
      },
      inputs: (draw) => {
        const type = types[draw(types.length)] as V2Kind;
        if (type === 'get' || type === 'delete') return { type };
        return {
          type,
          value: `v${draw(2)}`,
          ...(type === 'compareAndSwap' ? { prevValue: `v${draw(2)}` } : {}),
        };
      },
      corrupt: ({ input: { type, value = `v0` } }, draw) => ({
        output:
          draw(2) === 0
            ? { error: type === 'create' ? 105 : 100 }
            : { node: type === 'delete' ? {} : { value } },
      }),
    };
    expectAgreement(
      key,
      (history) => {
        const operations = history.map(
          ({ input: { type, ...input }, output, ...times }, at): V2Operation => ({
            ...times,
            id: at + 1,
            process: at + 1,
            callSequence: 0,
            returnSequence: 1,
            input: { kind: type, key: '/k', ...input },
            ...(output === undefined
              ? { returnNs: null, returnSequence: null, outcome: { status: 'unknown' } }
              : {
                  outcome: {
                    status: 'ok',
                    output: 'error' in output ? output : { error: null, prevNode: null, ...output },
                  },
                }),
          }),
        );
        return checkV2History({ operations, watches: [] }, { stepsMax: 100_000 }).verdict === 'linearizable';
      },
      histories,
    );
  });
});
