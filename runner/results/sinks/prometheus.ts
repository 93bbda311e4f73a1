import { Counter, collectDefaultMetrics, Gauge, Registry } from 'prom-client';
import { MAX_LOGGED_NAMES, type Progress } from '../../../peer/events/events.ts';
import type { PeerName } from '../../../src/sum/origin.ts';
import type { EventSink, RunEvent } from '../../events/event-sink.ts';

type Metrics<Value> = Readonly<Record<string, readonly [help: string, of: (progress: Progress) => Value]>>;

/** Totals since the peer started. */
const counters: Metrics<number> = {
  murmuration_samples_total: ['Samples that this peer has trained on.', ({ samples }) => samples],
  murmuration_swarm_samples_total: [
    'Samples that all peers have trained on, as seen by this peer.',
    ({ swarmSamples }) => swarmSamples,
  ],
  murmuration_rounds_total: ['Training rounds completed.', ({ round }) => round],
  murmuration_published_updates_total: ['Updates that this peer has published.', ({ published }) => published],
  murmuration_sent_bytes_total: ['Bytes written to sockets.', ({ bytesSent }) => bytesSent],
  murmuration_received_bytes_total: ['Bytes read from sockets.', ({ bytesReceived }) => bytesReceived],
};

/** Current values. A value that is not known yet is exported as NaN. */
const gauges: Metrics<number | null | undefined> = {
  murmuration_training_loss: ['Mean training loss of the last round.', ({ loss }) => loss],
  murmuration_accuracy_ratio: ['Accuracy of the shared model on held-out samples.', ({ accuracy }) => accuracy],
  murmuration_score: ["Latest score of the shared model, in the target's metric.", ({ score }) => score],
  murmuration_members: ['Active peers in the swarm, including this one.', ({ members }) => members],
  murmuration_connections: ['Open connections to other peers.', ({ footprint }) => footprint?.connections],
  murmuration_log_bytes: ['Size of the log of updates kept for other peers.', ({ footprint }) => footprint?.logBytes],
  murmuration_update_age_median_seconds: [
    'Median age of updates when they are applied.',
    ({ updateAgeSeconds }) => updateAgeSeconds?.p50,
  ],
};

/** Exposes the progress of this process's peers as Prometheus metrics. */
export class PrometheusMetrics implements EventSink {
  readonly #registry = new Registry();
  /** The latest progress of each shard, or null before its first progress event. */
  readonly #progress = new Map<string, Progress | null>();
  readonly #shards = new Map<PeerName, string>();
  readonly #logged = new Gauge({
    name: 'murmuration_logged',
    help: 'Latest value that the training loop passed to swarm.log under this name.',
    labelNames: ['shard', 'name'],
    registers: [this.#registry],
  });
  readonly #loggedNames = new Set<string>();

  constructor() {
    const registry = this.#registry;
    collectDefaultMetrics({ register: registry });
    const common = { labelNames: ['shard'], registers: [registry] };
    const progressByShard = this.#progress;
    for (const [name, [help, of]] of Object.entries(counters)) {
      new Counter({
        ...common,
        name,
        help,
        collect() {
          this.reset();
          for (const [shard, progress] of progressByShard) this.inc({ shard }, progress === null ? 0 : of(progress));
        },
      });
    }
    for (const [name, [help, of]] of Object.entries(gauges)) {
      new Gauge({
        ...common,
        name,
        help,
        collect() {
          this.reset();
          for (const [shard, progress] of progressByShard)
            this.set({ shard }, (progress && of(progress)) ?? Number.NaN);
        },
      });
    }
  }

  event(event: RunEvent): void {
    if (event.type === 'ready') {
      this.#shards.set(event.peer, `${event.shard}`);
      this.#progress.set(`${event.shard}`, null);
    }
    if (event.type === 'progress') this.#progress.set(this.#shards.get(event.peer)!, event.progress);
    if (event.type === 'logged') this.#setLogged(this.#shards.get(event.peer) ?? '', event.values);
  }

  #setLogged(shard: string, values: Readonly<Record<string, number>>): void {
    for (const [name, value] of Object.entries(values)) {
      if (this.#loggedNames.size < MAX_LOGGED_NAMES) this.#loggedNames.add(name);
      if (this.#loggedNames.has(name)) this.#logged.set({ shard, name }, value);
    }
  }

  end(): void {}

  get contentType(): string {
    return this.#registry.contentType;
  }

  text(): Promise<string> {
    return this.#registry.metrics();
  }
}
