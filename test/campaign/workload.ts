import type { Manifest } from '../../trainer/manifest.ts';
import type { Topology } from '../../trainer/models/model-spec.ts';
import type { VirtualSwarmComponents } from '../support/trainer-swarm.ts';

/** The model and data that a campaign's swarms train. */
export interface Subject {
  readonly topology: Topology;
  readonly data: Manifest['data'];
  readonly batch: number;
  /** The learning rate, or null to draw one of a few fixed-point units. */
  readonly rate: number | null;
  /** The approximate size of an update. Link speeds and log sizes are scaled to it. */
  readonly frameBytes: number;
}

/** A subject and the components that compute it. */
export interface Workload {
  readonly components: VirtualSwarmComponents;
  readonly subject: Subject;
  /** A model that is large enough to be streamed. Half of the swarms with the default exchange train it instead. */
  readonly streamed?: Workload;
}
