import { describePeer } from '../../peer/events/event-reporter.ts';
import type { PeerEvent } from '../../peer/events/events.ts';
import { formatBytes, formatCount, formatScore, formatSeconds, formatShare } from '../../src/support/format.ts';
import { printable } from '../../src/support/printable.ts';
import type { MetricName } from '../../src/tasks/metrics.ts';
import { type EventSink, isOfRunner, type RunEvent } from './event-sink.ts';

/** A line for each event of a peer, for people. */
export class PeerLines implements EventSink {
  readonly #print: (line: string) => void;
  readonly #metric: MetricName;

  /** @param metric the target's */
  constructor(print: (line: string) => void, metric: MetricName) {
    this.#print = print;
    this.#metric = metric;
  }

  event(event: RunEvent): void {
    if (!isOfRunner(event)) this.#print(eventLine(event, this.#metric));
  }

  end(): void {}
}

const memberChange = { joined: 'has joined', silent: 'has fallen silent', back: 'is back', left: 'has left' } as const;

/** With the time of day. */
export function eventLine(event: PeerEvent, metric: MetricName): string {
  return `${new Date(event.atMs).toISOString().slice(11, 19)}  ${printable(textOf(event, metric))}`;
}

function textOf(event: PeerEvent, metric: MetricName): string {
  const scoreText = (score: number | null = null) => `${metric} ${formatScore(score, metric)}`;
  switch (event.type) {
    case 'listening':
      return `${event.peer} listens on ${event.addresses.join(', ')}`;
    case 'ready':
      return `ready with shard ${event.shard}: ${formatCount(event.parameters)} parameters on ${event.backend}, ${formatCount(event.shardSamples)} samples`;
    case 'member':
      return `${describePeer(event)} ${memberChange[event.state]}`;
    case 'waiting': {
      const { members, planned, shards, waitedSeconds, patienceSeconds, problem } = event;
      const whom = shards.length === 0 ? '' : `, none yet with shard ${shards.join(', ')}`;
      const since = `${formatSeconds(waitedSeconds)} of at most ${formatSeconds(patienceSeconds)}`;
      return `waiting for peers: ${members} of ${planned} are here${whom} (${since})${problem === undefined ? '' : `; ${problem}`}`;
    }
    case 'started':
      return `training starts with ${event.members} members`;
    case 'progress': {
      const { round, samplesPerSecond, loss, score, bytesSent, updateAgeSeconds } = event.progress;
      const age = formatSeconds(updateAgeSeconds?.p50 ?? null);
      return `round ${formatCount(round)}, ${formatCount(samplesPerSecond)} samples/s, train loss ${formatScore(loss, 'loss')}, ${scoreText(score)}, sent ${formatBytes(bytesSent)}, age ${age}`;
    }
    case 'evaluation': {
      const set = event.whole ? 'the whole test set' : 'held-out samples';
      return `${scoreText(event[metric])} on ${set} after ${formatCount(event.swarmSamples)} samples of the swarm`;
    }
    case 'restored':
      return `goes on from round ${formatCount(event.rounds)}, after ${formatCount(event.samples)} samples of its own`;
    case 'checkpointed':
      return `checkpoint of round ${formatCount(event.rounds)} written: ${formatBytes(event.bytes)}`;
    case 'transferring':
      return `fetches the replica of ${event.source}: ${formatBytes(event.bytes)}`;
    case 'adopted':
      return `has taken over the replica of ${event.source} in ${formatSeconds(event.seconds)}; ${formatCount(event.putBack)} own updates put back, ${formatCount(event.lost)} lost`;
    case 'tuned': {
      const { localSteps, partitions, density, allowedBytesPerSecond } = event;
      const allowed = `${formatBytes(allowedBytesPerSecond)}/s`;
      return `${localSteps} local steps, ${partitions} partitions, density ${formatShare(density)}: ${event.reason === 'queue' ? 'a queue drains' : 'up to'} ${allowed}`;
    }
    case 'converged':
      return `the swarm has reached its target after ${formatCount(event.swarmSamples)} samples`;
    case 'finishing':
      return `finishing: ${{ target: 'the target seems reached', samples: 'samples used up', seconds: 'time is up', asked: 'asked to stop' }[event.reason]}`;
    case 'warning':
      return `warning: ${event.message}`;
    case 'finished':
      return `finished: ${scoreText(event.report[metric])}, sent ${formatBytes(event.report.bytesSent)}`;
  }
}
