import { describe, expect, it } from 'vitest';
import { messageTypeNames } from '../../../core/raft/message_names.ts';
import { trafficOf } from '../../../sim/faults/network.ts';
import {
  allTraffic,
  type LinkParameters,
  type LinkSettings,
  VirtualNetwork,
} from '../../../sim/world/network.ts';
import { RandomStream } from '../../../sim/world/random.ts';

const calm: LinkParameters = {
  delayMinNs: 100,
  delayMeanNs: 1000,
  lossPer10k: 0,
  duplicatePer10k: 0,
  reorderPer10k: 0,
};

function network(settings: LinkSettings = {}): VirtualNetwork {
  const net = new VirtualNetwork(3, calm, new RandomStream('links'), (endpoint) => `n${endpoint}`);
  net.setLink(1, 2, settings);
  return net;
}

const draws = 100_000;
const second = 1_000_000_000;

describe('one directed link', () => {
  it('delays, loses, duplicates and corrupts at the configured rates, in one direction only', () => {
    const net = network({ lossPer10k: 1500, duplicatePer10k: 400, corruptPer10k: 250, delayMeanNs: 5000 });
    let [lost, doubled, corrupt, delays, disturbedBack] = [0, 0, 0, 0, 0];
    for (let i = 0; i < draws; i++) {
      const passage = net.send(1, 2, i * 100_000);
      if (passage.fate === 'drop') lost++;
      else {
        delays += passage.deliverNs - i * 100_000;
        if (passage.duplicateNs >= 0) doubled++;
        if (passage.corrupt) corrupt++;
      }
      const back = net.send(2, 1, i * 100_000);
      if (back.fate !== 'deliver' || back.corrupt || back.duplicateNs >= 0) disturbedBack++;
    }
    expect(disturbedBack).toBe(0);
    const arrived = draws - lost;
    expect(lost / draws).toBeCloseTo(0.15, 2);
    expect(doubled / arrived).toBeCloseTo(0.04, 2);
    expect(corrupt / arrived).toBeCloseTo(0.025, 2);
    expect(delays / arrived / 5100).toBeCloseTo(1, 1);
  });

  it('follows the shared parameters for everything that it does not override', () => {
    const net = network({ lossPer10k: 10_000 });
    expect(net.send(1, 2, 0).reason).toBe('loss');
    net.setParameters({ ...calm, delayMinNs: 7 * second, delayMeanNs: 0 });
    net.setLink(1, 2, { duplicatePer10k: 10_000 });
    expect(net.send(1, 2, 0)).toMatchObject({ fate: 'deliver', deliverNs: 7 * second });
    net.setParameters(calm);
    expect(net.send(1, 2, 8 * second).deliverNs).toBeLessThan(9 * second);
    expect(net.hasOwnSettings()).toBe(true);
    net.setLink(1, 2, {});
    expect(net.hasOwnSettings()).toBe(false);
    expect(net.send(1, 2, 9 * second).duplicateNs).toBe(-1);
  });

  it('draws corruption from a separate stream, so delays are unchanged', () => {
    const [plain, corrupting] = [
      network({ delayMinNs: 100 }),
      network({ delayMinNs: 100, corruptPer10k: 5000 }),
    ];
    for (let i = 0; i < 200; i++) {
      expect(corrupting.send(1, 2, i * 50).deliverNs).toBe(plain.send(1, 2, i * 50).deliverNs);
    }
  });
});

describe('a link with limited bandwidth', () => {
  it('transmits messages one after another at its rate', () => {
    const net = network({ bytesPerSecond: 1000, delayMinNs: 0, delayMeanNs: 0 });
    expect(net.isBandwidthLimited(1, 2)).toBe(true);
    expect(net.isBandwidthLimited(2, 1)).toBe(false);
    const arrivals = [500, 250, 250].map((bytes) => net.send(1, 2, 0, 3, bytes).deliverNs);
    expect(arrivals).toEqual([0.5 * second, 0.75 * second, second]);
    expect(net.send(1, 2, 2 * second, 3, 100).deliverNs).toBe(2.1 * second);
  });

  it('drops messages that overflow its queue, unless the queue is empty', () => {
    const net = network({ bytesPerSecond: 1000, queueBytes: 600 });
    expect(net.send(1, 2, 0, 3, 5000).fate).toBe('deliver');
    expect(net.send(1, 2, 0, 3, 1)).toMatchObject({ fate: 'drop', reason: 'queueFull' });
    expect(net.send(1, 2, 4.5 * second, 3, 100).fate).toBe('deliver');
    expect(net.send(1, 2, 4.5 * second, 3, 1).reason).toBe('queueFull');
  });
});

describe('a clogged link', () => {
  it('delivers nothing until the clog ends, then everything in order', () => {
    const net = network();
    net.clog(1, 2, second);
    expect(net.isClogged(0)).toBe(true);
    const arrivals = [1, 2, 3].map((now) => net.send(1, 2, now).deliverNs);
    expect(arrivals).toEqual([second, second, second]);
    expect(net.send(2, 1, 0).deliverNs).toBeLessThan(second);
    expect(net.isClogged(second)).toBe(false);
    expect(net.send(1, 2, second).deliverNs).toBeGreaterThan(second);
  });
});

describe('a link fault for some message types', () => {
  const type = (name: (typeof messageTypeNames)[number]): number => messageTypeNames.indexOf(name);

  it('drops only those types', () => {
    const net = network();
    net.partition(1, 2, trafficOf(['MsgApp', 'MsgVote']));
    expect(net.send(1, 2, 0, type('MsgApp')).reason).toBe('partition');
    expect(net.isOpen(1, 2, type('MsgVote'))).toBe(false);
    expect(net.send(1, 2, 0, type('MsgHeartbeat')).fate).toBe('deliver');
    expect(net.send(1, 2, 0).fate).toBe('deliver');
    expect(net.disturbed()).toEqual([[1, 2]]);
    net.partition(1, 2);
    expect(net.send(1, 2, 0).reason).toBe('partition');
  });

  it('releases held messages by type and count, in send order', () => {
    const net = network();
    net.startHolding(1, 2, trafficOf(['MsgApp', 'MsgVote']));
    expect(net.send(1, 2, 0, type('MsgApp')).fate).toBe('hold');
    const names = ['MsgApp', 'MsgVote', 'MsgApp', 'MsgApp'] as const;
    const held = names.map((name, place) => ({ name, place, release() {}, lose() {} }));
    for (const message of held) net.hold(1, 2, message, type(message.name));
    expect(net.takeHeld(1, 2, { traffic: trafficOf(['MsgApp']), first: 2 })).toEqual([held[0], held[2]]);
    expect(net.takeHeld(1, 2, { traffic: allTraffic, first: 1 })).toEqual([held[1]]);
    expect(net.heal(1, 2)).toEqual([held[3]]);
  });
});
