/**
 * Long histories of objects that are linearizable by construction, with concurrent calls and lost responses.
 */
import type { ObjectCall, ObjectOperation } from '../../../../sim/checkers/history/operation.ts';
import { impossible } from '../../../../sim/checkers/linearizability/model.ts';
import {
  bagModel,
  counterModel,
  lockModel,
  type ObjectModel,
  queueModel,
  registerModel,
  setModel,
  stackModel,
} from '../../../../sim/checkers/objects/models.ts';
import type { Draw } from '../linearizability/histories.ts';

/** A model, and a plain implementation of its object. */
export interface SampleObject {
  // oxlint-disable-next-line typescript/no-explicit-any
  readonly model: ObjectModel<any>;
  /** Creates the object. The result performs a random call, and returns it with its response. */
  readonly create: (draw: Draw) => (serial: number) => readonly [ObjectCall, unknown];
}

const register: SampleObject['create'] = (draw) => {
  let held: number | null = null;
  return (serial) => (draw(2) === 0 ? [{ f: 'read' }, held] : [{ f: 'write', value: (held = serial) }, null]);
};

function collection(put: string, take: string, pick: (length: number, draw: Draw) => number) {
  return (draw: Draw): ReturnType<SampleObject['create']> => {
    const held: number[] = [];
    return (serial) => {
      if (draw(5) < 3)
        return [{ f: take }, held.length === 0 ? null : held.splice(pick(held.length, draw), 1)[0]];
      held.push(serial);
      return [{ f: put, value: serial }, null];
    };
  };
}

/** The objects by name. Only `read`, `dequeue` and `pop` return values. */
export const sampleObjects = {
  register: { model: registerModel(), create: register },
  "a user's register": {
    model: {
      initial: null,
      writes: ({ f }) => f === 'write',
      step: (held, { f, value }, output) =>
        f === 'write' ? value : output === undefined || output === held ? held : impossible,
    },
    create: register,
  },
  counter: {
    model: counterModel(),
    create: (draw) => {
      let count = 0;
      return () => (draw(2) === 0 ? [{ f: 'read' }, count] : [{ f: 'add' }, (count++, null)]);
    },
  },
  set: {
    model: setModel,
    create: (draw) => {
      const held: number[] = [];
      return (serial) =>
        draw(2) === 0 ? [{ f: 'read' }, [...held]] : [{ f: 'add', value: serial }, (held.push(serial), null)];
    },
  },
  queue: { model: queueModel, create: collection('enqueue', 'dequeue', () => 0) },
  stack: { model: stackModel, create: collection('push', 'pop', (length) => length - 1) },
  bag: { model: bagModel, create: collection('enqueue', 'dequeue', (length, draw) => draw(length)) },
} as const satisfies Record<string, SampleObject>;

/** A lock that is acquired and released in turn. */
export const sampleLock: SampleObject = {
  model: lockModel(),
  create: () => (serial) => [{ f: serial % 2 === 0 ? 'acquire' : 'release' }, true],
};

export interface LegalShape {
  readonly operations: number;
  /** A call overlaps with up to this many others on each side. */
  readonly overlap: number;
  readonly unknownPer100: number;
}

/** Performs calls one after another, then stretches their intervals and drops some responses. */
export function legalHistory({ create }: SampleObject, shape: LegalShape, draw: Draw): ObjectOperation[] {
  const perform = create(draw);
  return Array.from({ length: shape.operations }, (_, id): ObjectOperation => {
    const [input, output] = perform(id);
    const atNs = (id + 10) * 1000;
    const stretch = (): number => 1 + draw(1 + shape.overlap * 500);
    const call = { id, process: id, input, callNs: atNs - stretch(), callSequence: 0 };
    return draw(100) < shape.unknownPer100
      ? { ...call, returnNs: null, returnSequence: null, outcome: { status: 'unknown' } }
      : { ...call, returnNs: atNs + stretch(), returnSequence: 0, outcome: { status: 'ok', output } };
  });
}

/** Returns the history with another response for one operation. */
export function withResponse(
  history: readonly ObjectOperation[],
  id: number,
  output: unknown,
): ObjectOperation[] {
  return history.map((each) => (each.id === id ? { ...each, outcome: { status: 'ok', output } } : each));
}
