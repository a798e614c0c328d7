/**
 * A register on a primary and a backup, with a spare. A coordinator numbers the views, which say who has those
 * roles. The primary copies its state to the backup before each response.
 */
import { callback, openRecordLog, refused } from 'detcd';
import { register } from './register.mjs';

const pingMs = 100;
const deadMs = 500;

function coordinator(machine, bug) {
  const records = openRecordLog(machine);
  // A view is confirmed once its backup has the primary's state.
  let view = records.recovered.at(-1) ?? { epoch: 1, primary: 1, backup: 2, isConfirmed: false };
  const lastPingMs = new Map([1, 2, 3].map((server) => [server, machine.nowMs()]));
  const isAlive = (server) => machine.nowMs() - lastPingMs.get(server) < deadMs;
  const save = (changes) => records.append((view = { ...view, ...changes }));
  return {
    onMessage({ server, copiedEpoch }, _, sender) {
      lastPingMs.set(server, machine.nowMs());
      const { epoch, primary, backup, isConfirmed } = view;
      if (server === primary && copiedEpoch === epoch && !isConfirmed) save({ isConfirmed: true });
      const spare = 6 - primary - backup;
      const next = { epoch: epoch + 1, backup: spare, isConfirmed: false };
      const mayPromote = isConfirmed || bug === 'promotes-too-soon';
      if (!isAlive(primary) && isAlive(backup) && mayPromote) save({ ...next, primary: backup });
      else if (isAlive(primary) && !isAlive(backup) && isAlive(spare)) save(next);
      const message = { type: 'view', ...view };
      records.sync(() => machine.send(sender, message));
    },
  };
}

function replica(machine, bug) {
  const self = machine.number;
  const records = openRecordLog(machine);
  // `fence` is the highest epoch that it has seen. `epoch` and `version` order the copies of the value.
  let state = records.recovered.at(-1) ?? { fence: 0, epoch: 0, version: 0, value: null };
  let [view, copiedEpoch, waiting] = [{ epoch: 0 }, 0, []];
  if (bug === 'fence-not-saved') state.fence = 0;
  const save = (changes) => records.append((state = { ...state, ...changes }));
  const isPrimary = () => view.primary === self && view.epoch >= state.fence;
  const send = (to, message) => records.sync(() => machine.send(to, message));
  const copy = () => send(view.backup, { ...state, type: 'copy', epoch: view.epoch });
  const tick = () => {
    machine.send('coordinator', { type: 'ping', server: self, copiedEpoch });
    if (isPrimary() && (copiedEpoch < view.epoch || waiting.length > 0)) copy();
    machine.after(pingMs, tick);
  };
  tick();

  const handlers = {
    view(message) {
      if (message.epoch <= view.epoch) return;
      [view, waiting] = [message, []];
      if (view.epoch > state.fence) save({ fence: view.epoch });
    },
    copy({ epoch, version, value }, from) {
      if (epoch < state.fence) return;
      if ((epoch - state.epoch || version - state.version) > 0) save({ fence: epoch, epoch, version, value });
      send(from, { type: 'copied', epoch, version });
    },
    copied({ epoch, version }) {
      if (epoch !== view.epoch) return;
      copiedEpoch = epoch;
      while (waiting[0]?.version <= version) waiting.shift().respond();
    },
  };
  return {
    onMessage: (message, from) => handlers[message.type](message, from),
    onRequest({ value = state.value }, respond) {
      if (!isPrimary()) return respond(refused);
      const previous = state.value;
      save({ epoch: view.epoch, version: state.version + 1, value });
      waiting.push({ version: state.version, respond: () => respond(previous) });
      if (bug !== 'copies-before-sync') return copy();
      machine.send(view.backup, { ...state, type: 'copy' });
      records.sync(() => {});
    },
  };
}

/** The fields of a scenario with three servers. `bug` is null for the twin. */
export const primaryBackup = (bug) => ({
  machines: {
    server: callback((machine) => replica(machine, bug)),
    coordinator: callback((machine) => coordinator(machine, bug), { count: 1 }),
  },
  ...register,
});
