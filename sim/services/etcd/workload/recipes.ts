/**
 * The client recipes of docs/reference/recipes.md, wrapped so that a call without `yield*` is reported with
 * its line.
 */
import * as barrier from '../../../../core/client/recipes/barrier.ts';
import * as election from '../../../../core/client/recipes/election.ts';
import * as follow from '../../../../core/client/recipes/follow.ts';
import * as lock from '../../../../core/client/recipes/lock.ts';
import * as mirror from '../../../../core/client/recipes/mirror.ts';
import * as queue from '../../../../core/client/recipes/queue.ts';
import * as session from '../../../../core/client/recipes/session.ts';
import * as stm from '../../../../core/client/recipes/stm.ts';
import { script, watchCalls } from '../../../world/script.ts';

/**
 * Wraps a recipe class so that calling one of its instances' methods without `yield*` is reported as an
 * error. The original class is unchanged.
 */
function watchInstances<Class extends new (...args: never[]) => object>(recipe: Class): Class {
  return new Proxy(recipe, {
    construct: (target, args, subclass) => watchCalls(Reflect.construct(target, args, subclass) as object),
  });
}

/** A gate that blocks waiting clients until it is released. */
export const Barrier = watchInstances(barrier.Barrier);
export type Barrier = barrier.Barrier;
/** Lets a group of clients enter together and leave together. */
export const DoubleBarrier = watchInstances(barrier.DoubleBarrier);
export type DoubleBarrier = barrier.DoubleBarrier;
/** Elects one leader among clients, each of which is represented by a `Session`. */
export const Election = watchInstances(election.Election);
export type Election = election.Election;
/** Watches who leads an election. */
export const LeaderObserver = watchInstances(election.LeaderObserver);
export type LeaderObserver = election.LeaderObserver;
/** Keeps a local copy of all keys with a prefix up to date. */
export const Follower = watchInstances(follow.Follower);
export type Follower = follow.Follower;
/** Watches for new versions of a configuration that `publish` writes. */
export const ConfigFollower = watchInstances(follow.ConfigFollower);
export type ConfigFollower = follow.ConfigFollower;
/** Keeps an up-to-date list of the instances of a service that were added with `register`. */
export const ServiceView = watchInstances(follow.ServiceView);
export type ServiceView = follow.ServiceView;
/** Follows one host's metadata. */
export const SelfMetadata = watchInstances(follow.SelfMetadata);
export type SelfMetadata = follow.SelfMetadata;
/** A distributed lock. It is held through a `Session`, and is released when the session's lease ends. */
export const Mutex = watchInstances(lock.Mutex);
export type Mutex = lock.Mutex;
/** A value that rejects writes with an outdated fencing token. */
export const FencedRegister = watchInstances(lock.FencedRegister);
export type FencedRegister = lock.FencedRegister;
/** Copies all keys with a prefix, and then their later changes. */
export const Mirror = watchInstances(mirror.Mirror);
export type Mirror = mirror.Mirror;
/** A first-in, first-out queue. */
export const Queue = watchInstances(queue.Queue);
export type Queue = queue.Queue;
/** A queue that is ordered by priority. */
export const PriorityQueue = watchInstances(queue.PriorityQueue);
export type PriorityQueue = queue.PriorityQueue;
/** A lease that the client keeps renewing. `openSession` creates one. */
export const Session = watchInstances(session.Session);
export type Session = session.Session;

/** Grants a lease and begins to renew it. */
export const openSession = script<typeof session.openSession>(function* (...args) {
  const opened = yield* session.openSession(...args);
  return opened.status === 'ok' ? { ...opened, value: watchCalls(opened.value) } : opened;
}, 'openSession');
/** Writes a version of a configuration, for `ConfigFollower`. */
export const publish = script(follow.publish, 'publish');
/** Registers an instance of a service for the lifetime of its session. */
export const register = script(follow.register, 'register');
/** Removes an instance that `register` added. */
export const unregister = script(follow.unregister, 'unregister');
/** Runs a transaction, and retries it if the keys that it read have changed. */
export const transact = script(stm.transact, 'transact');
