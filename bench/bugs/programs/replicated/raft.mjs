/** A register on Raft, without snapshots or membership changes. Its members publish no roles and log nothing. */
import { callback, openRecordLog, refused } from 'detcd';
import { register } from './register.mjs';

const heartbeatMs = 100;
const batchMax = 4;

function member(machine, bug) {
  const { number: self, members, random } = machine;
  const peers = members.filter((each) => each !== self);
  const isMajority = (count) => 2 * count > members.length;
  const records = openRecordLog(machine);
  const log = [{ term: 0 }];
  let [term, vote] = [0, 0];
  for (const record of records.recovered) {
    if (record.entry) log.splice(record.index, Infinity, record.entry);
    else ({ term, vote } = record);
  }
  let [role, commit, value, timer] = ['follower', 0, null, undefined];
  let [votes, next, match] = [new Set(), new Map(), new Map()];
  const waiting = new Map();
  const last = () => log.length - 1;
  const send = (to, message) => records.sync(() => machine.send(to, message));

  function saveTerm(newTerm, newVote) {
    [term, vote] = [newTerm, newVote];
    records.append({ term, vote: bug === 'vote-not-saved' ? 0 : vote });
  }
  function put(index, entry) {
    log.splice(index, Infinity, entry);
    records.append({ index, entry });
  }
  function resetTimer() {
    timer?.cancel();
    timer = machine.after(random.between(300, 600), campaign);
  }
  function campaign() {
    resetTimer();
    if (role === 'leader') return;
    [role, votes] = ['candidate', new Set([self])];
    saveTerm(term + 1, self);
    for (const peer of peers) send(peer, { type: 'campaign', term, last: last(), lastTerm: log.at(-1).term });
  }
  function lead() {
    role = 'leader';
    [next, match] = [new Map(peers.map((peer) => [peer, log.length])), new Map()];
    const ownTerm = term;
    const beat = () => {
      if (term !== ownTerm) return;
      peers.forEach(replicate);
      machine.after(heartbeatMs, beat);
    };
    beat();
  }
  function replicate(peer) {
    const after = Math.min(next.get(peer) - 1, last());
    const entries = log.slice(after + 1, after + 1 + batchMax);
    send(peer, { type: 'append', term, after, afterTerm: log[after].term, entries, commit });
  }
  function commitUpTo(index) {
    while (commit < Math.min(index, last())) {
      const entry = log[++commit];
      if (waiting.get(commit)?.entry === entry) waiting.get(commit).respond(value);
      value = entry.value ?? value;
      waiting.delete(commit);
    }
  }

  const handlers = {
    campaign(message, from) {
      const byTerm = bug === 'longest-log-wins' ? 0 : message.lastTerm - log.at(-1).term;
      if (message.term < term || (vote !== 0 && vote !== from) || (byTerm || message.last - last()) < 0)
        return;
      saveTerm(term, from);
      resetTimer();
      send(from, { type: 'vote', term });
    },
    vote(message, from) {
      if (role === 'candidate' && message.term === term && isMajority(votes.add(from).size)) lead();
    },
    append({ term: leaderTerm, after, afterTerm, entries, commit: leaderCommit }, from) {
      if (leaderTerm < term) return send(from, { type: 'reject', term, retryAt: log.length });
      role = 'follower';
      resetTimer();
      if (log[after]?.term !== afterTerm)
        return send(from, { type: 'reject', term, retryAt: Math.min(after, commit + 1) });
      entries.forEach((entry, i) => {
        const isKept = log[after + 1 + i]?.term === entry.term && bug !== 'always-truncates';
        if (!isKept && after + 1 + i > commit) put(after + 1 + i, entry);
      });
      const upTo = after + entries.length;
      commitUpTo(Math.min(leaderCommit, upTo));
      if (bug !== 'acks-before-sync') return send(from, { type: 'ack', term, upTo });
      machine.send(from, { type: 'ack', term, upTo });
      records.sync(() => {});
    },
    reject(message, from) {
      if (role !== 'leader' || message.term !== term || message.retryAt >= next.get(from)) return;
      next.set(from, message.retryAt);
      replicate(from);
    },
    ack({ term: ackTerm, upTo }, from) {
      if (role !== 'leader' || ackTerm !== term || upTo < next.get(from) - 1) return;
      const hasAdvanced = upTo >= next.get(from);
      match.set(from, Math.max(upTo, match.get(from) ?? 0));
      next.set(from, upTo + 1);
      const copies = 1 + [...match.values()].filter((index) => index >= upTo).length;
      if (isMajority(copies) && (log[upTo].term === term || bug === 'commits-old-term')) commitUpTo(upTo);
      if (hasAdvanced && upTo < last()) replicate(from);
    },
  };
  resetTimer();
  return {
    committed: () => log.slice(0, commit + 1),
    onMessage(message, from) {
      if (message.term > term) {
        role = 'follower';
        saveTerm(message.term, 0);
      }
      handlers[message.type](message, from);
    },
    onRequest(request, respond) {
      if (role !== 'leader') return respond(refused);
      if (bug === 'reads-locally' && request.value === undefined && log[commit].term === term)
        return respond(value);
      put(log.length, { term, ...request });
      waiting.set(last(), { entry: log.at(-1), respond });
      peers.forEach(replicate);
    },
  };
}

/** The members have committed the same entries. */
function logsAgree({ services }) {
  const logs = services.raft.map(({ program }) => program?.committed() ?? []);
  const [longest] = logs.toSorted((a, b) => b.length - a.length);
  return logs.every((log) => log.every((entry, i) => JSON.stringify(entry) === JSON.stringify(longest[i])));
}

/** The fields of a scenario with three members. `bug` is null for the twin. */
export const raft = (bug) => ({
  machines: { raft: callback((machine) => member(machine, bug)) },
  ...register,
  check: logsAgree,
});
