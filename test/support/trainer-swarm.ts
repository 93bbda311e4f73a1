import {
  runVirtualPeers,
  type VirtualSwarmInit,
  type VirtualSwarmResult,
} from '../../runner/simulator/virtual-swarm.ts';
import { inlineTrainers } from '../../runner/simulator/virtual-trainers.ts';
import type { Compute } from '../../trainer/compute/compute.ts';
import type { Dataset } from '../../trainer/data/dataset.ts';
import type { EvaluationSamples } from '../../trainer/data/sampling/evaluation-samples.ts';
import { swarmConfigOf } from '../../trainer/learner/swarm-config-of.ts';
import { trainerSetupOf } from '../../trainer/learner/trainer.ts';
import type { Manifest } from '../../trainer/manifest.ts';
import { shareEvaluations } from '../../trainer/simulator/shared-evaluation.ts';

/** The components that all trainers of a simulation share. They hold no per-peer state. */
export interface VirtualSwarmComponents {
  readonly compute: Compute;
  readonly dataset: Dataset;
  readonly samples: EvaluationSamples;
}

export type TrainerSwarmInit = Omit<VirtualSwarmInit, 'config'> & { readonly manifest: Manifest };

/** Simulates a swarm of built-in trainers in this thread, so that its replicas can be inspected. */
export function runVirtualSwarm(
  components: VirtualSwarmComponents,
  { manifest, ...init }: TrainerSwarmInit,
): Promise<VirtualSwarmResult> {
  const shared = { ...components, compute: shareEvaluations(components.compute) };
  return runVirtualPeers(
    inlineTrainers(() => trainerSetupOf(shared, manifest)),
    {
      ...init,
      config: swarmConfigOf(manifest),
    },
  );
}
