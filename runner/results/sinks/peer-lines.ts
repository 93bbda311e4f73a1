import { describeTransfer } from '../../../peer/events/describe-transfer.ts';
import { describePeer } from '../../../peer/events/event-reporter.ts';
import type { PeerEvent } from '../../../peer/events/events.ts';
import { formatShards } from '../../../peer/membership/shard-coverage.ts';
import type { MetricName } from '../../../src/config/metrics.ts';
import {
  formatBytes,
  formatCount,
  formatPercent,
  formatQuantity,
  formatScore,
  formatSeconds,
} from '../../../src/support/format.ts';
import { printable } from '../../../src/support/printable.ts';
import { type EventSink, isRunnerEvent } from '../../events/event-sink.ts';
import { replicaText } from '../summary/logged-values.ts';

/** Prints each event of a peer as one human-readable line, with the score in the metric of the run's target. */
export function peerLines(print: (line: string) => void, metric: MetricName): EventSink {
  return {
    event(event) {
      if (!isRunnerEvent(event)) print(eventLine(event, metric));
    },
    end() {},
  };
}

/** Prints each event as one line of JSON. */
export function jsonLines(print: (line: string) => void): EventSink {
  return { event: (event) => print(JSON.stringify(event)), end() {} };
}

const memberChange = { joined: 'joined', silent: 'stopped responding', back: 'is back', left: 'left' } as const;

const stopReasons = {
  target: 'the target appears to be reached',
  samples: 'the sample limit was reached',
  seconds: 'the time limit was reached',
  asked: 'a stop was requested',
  done: 'the training loop ended',
} as const;

/** Formats an event as a log line that starts with the time of day in UTC. */
export function eventLine(event: PeerEvent, metric: MetricName): string {
  return `${new Date(event.atMs).toISOString().slice(11, 19)}  ${printable(textOf(event, metric))}`;
}

function textOf(event: PeerEvent, metric: MetricName): string {
  const scoreText = (score: number | null = null) => `${metric} ${formatScore(score, metric)}`;
  switch (event.type) {
    case 'listening':
      return `${event.peer} listening on ${event.addresses.join(', ')}`;
    case 'ready': {
      const model = `${formatQuantity(event.parameters, 'parameter')} on ${event.backend}`;
      return `ready with shard ${event.shard}: ${model}, ${formatQuantity(event.shardSamples, 'sample')}`;
    }
    case 'member':
      return `${describePeer(event)} ${memberChange[event.state]}`;
    case 'waiting': {
      const { members, planned, shards, waitedSeconds, patienceSeconds, problem } = event;
      const missing =
        shards.length === 0 ? '' : `, missing ${shards.length === 1 ? 'shard' : 'shards'} ${shards.join(', ')}`;
      const waited = `waited ${formatSeconds(waitedSeconds)} of ${formatSeconds(patienceSeconds)}`;
      const cause = problem === undefined ? '' : `; ${problem}`;
      return `waiting for peers: ${members} of ${planned} joined${missing} (${waited})${cause}`;
    }
    case 'started':
      return `training started with ${formatQuantity(event.members, 'member')}`;
    case 'progress': {
      const { round, samplesPerSecond, loss, score, bytesSent, updateAgeSeconds } = event.progress;
      return [
        `round ${formatCount(round)}`,
        `${formatCount(samplesPerSecond)} samples/s`,
        `train loss ${formatScore(loss, 'loss')}`,
        scoreText(score),
        `sent ${formatBytes(bytesSent)}`,
        `staleness ${formatSeconds(updateAgeSeconds?.p50 ?? null)}`,
      ].join(', ');
    }
    case 'evaluation': {
      const set = event.whole ? 'the whole test set' : 'the evaluation subset';
      const samples = formatQuantity(event.swarmSamples, 'sample');
      return `${scoreText(event[metric])} on ${set} after the swarm trained on ${samples}`;
    }
    case 'logged': {
      const values = Object.entries(event.values).map(([name, value]) => `${name} ${value}`);
      return [`step ${formatCount(event.step)}`, ...values].join(', ');
    }
    case 'result':
      return `final model: ${replicaText(event.values, event.fileBytes)}`;
    case 'restored':
      return `resumed from round ${formatCount(event.rounds)}, after ${formatQuantity(event.samples, 'local sample')}`;
    case 'checkpointed':
      return `saved a checkpoint at round ${formatCount(event.rounds)}: ${formatBytes(event.bytes)}`;
    case 'forwarding':
      return event.forwarder === null
        ? 'uploading updates to every peer again'
        : `uploading each update once, to ${event.forwarder}`;
    case 'transferring':
      return `downloading a snapshot from ${event.source}: ${formatBytes(event.bytes)}`;
    case 'transfer':
      return describeTransfer(event);
    case 'adopted': {
      const own = `${formatQuantity(event.putBack, 'local update')} to be resent, ${formatCount(event.lost)} lost`;
      return `loaded a snapshot from ${event.source} in ${formatSeconds(event.seconds)}; ${own}`;
    }
    case 'tuned': {
      const { localSteps, partitions, density, allowedBytesPerSecond } = event;
      const steps = formatQuantity(localSteps, 'local step');
      const setting = `${steps}, ${formatQuantity(partitions, 'partition')}, density ${formatPercent(density)}`;
      const cause = event.reason === 'queue' ? ' while the send queue drains' : '';
      return `${setting}: sending up to ${formatBytes(allowedBytesPerSecond)}/s${cause}`;
    }
    case 'compressing':
      return `the dense weights reached the target after ${formatQuantity(event.swarmSamples, 'sample')}; compressing`;
    case 'converged':
      return `the swarm reached its target after ${formatQuantity(event.swarmSamples, 'sample')}`;
    case 'finishing':
      return `finishing: ${stopReasons[event.reason]}`;
    case 'warning':
      return `warning: ${event.message}`;
    case 'finished': {
      const { report } = event;
      const lack = report.cutOff ? '; cut off, so this is not a shared result' : '; some updates are missing';
      const result = `${scoreText(report[metric])}, sent ${formatBytes(report.bytesSent)}`;
      const missing = report.missingShards ? `; the model lacks the data of ${formatShards(report.missingShards)}` : '';
      return `finished: ${result}${report.complete === false ? lack : ''}${missing}`;
    }
  }
}
