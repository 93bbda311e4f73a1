import { Counter, collectDefaultMetrics, Gauge, Registry } from 'prom-client';
import type { Progress } from '../../peer/events/events.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import type { EventSink, RunEvent } from './event-sink.ts';

/** Totals since a peer's start, then what is so at the moment; null where it is not known yet. */
const totals: Readonly<Record<string, readonly [help: string, of: (progress: Progress) => number]>> = {
  murmuration_samples_total: ['Samples that the peer has trained on.', ({ samples }) => samples],
  murmuration_swarm_samples_total: ['Samples of all peers, as far as this one knows.', (told) => told.swarmSamples],
  murmuration_rounds_total: ['Rounds of the exchange.', ({ round }) => round],
  murmuration_published_updates_total: ['Updates that the peer has published.', ({ published }) => published],
  murmuration_sent_bytes_total: ['Bytes handed to sockets.', ({ bytesSent }) => bytesSent],
  murmuration_received_bytes_total: ['Bytes taken from sockets.', ({ bytesReceived }) => bytesReceived],
};
const states: Readonly<Record<string, readonly [help: string, of: (progress: Progress) => number | null | undefined]>> =
  {
    murmuration_training_loss: ['Loss on the minibatches of the last round.', ({ loss }) => loss],
    murmuration_accuracy_ratio: ['Accuracy of the shared model on held-out samples.', ({ accuracy }) => accuracy],
    murmuration_score: ["The shared model's latest score in the metric of the target.", ({ score }) => score],
    murmuration_members: ['Peers that contribute, this one included.', ({ members }) => members],
    murmuration_connections: ['Peers that are connected.', ({ footprint }) => footprint?.connections],
    murmuration_log_bytes: ['Updates kept for others that may need them.', ({ footprint }) => footprint?.logBytes],
    murmuration_update_age_median_seconds: ['Age of updates when applied.', (told) => told.updateAgeSeconds?.p50],
  };

/** How far the peers of this process are, as Prometheus reads it. */
export class PrometheusMetrics implements EventSink {
  readonly #registry = new Registry();
  /** By shard; null before a peer has told how far it is. */
  readonly #progress = new Map<string, Progress | null>();
  readonly #shards = new Map<PeerName, string>();

  constructor() {
    const registry = this.#registry;
    collectDefaultMetrics({ register: registry });
    const common = { labelNames: ['shard'], registers: [registry] };
    const told = this.#progress;
    for (const [name, [help, of]] of Object.entries(totals)) {
      new Counter({
        ...common,
        name,
        help,
        collect() {
          this.reset();
          for (const [shard, progress] of told) this.inc({ shard }, progress === null ? 0 : of(progress));
        },
      });
    }
    for (const [name, [help, of]] of Object.entries(states)) {
      new Gauge({
        ...common,
        name,
        help,
        collect() {
          this.reset();
          for (const [shard, progress] of told) this.set({ shard }, (progress && of(progress)) ?? Number.NaN);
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
  }

  end(): void {}

  get contentType(): string {
    return this.#registry.contentType;
  }

  text(): Promise<string> {
    return this.#registry.metrics();
  }
}
