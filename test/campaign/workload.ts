import type { VirtualSwarmComponents } from '../../runner/simulator/trainer-swarm.ts';
import type { Manifest } from '../../src/manifest.ts';
import type { Topology } from '../../src/models/model-spec.ts';

/** What a campaign's swarms train. */
export interface Subject {
  readonly topology: Topology;
  readonly data: Manifest['data'];
  readonly batch: number;
  /** Learning rate, or null for one of some fixed-point units. */
  readonly rate: number | null;
  /** Of an update, about; links and logs are drawn to match. */
  readonly frameBytes: number;
}

/** The same, and what computes it. */
export interface Workload {
  readonly components: VirtualSwarmComponents;
  readonly subject: Subject;
}
