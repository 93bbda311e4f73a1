import { resolveSimulation, type SimulateOptions } from '../../runner/simulator/simulate-options.ts';
import type { PeerResult, SwarmDefinition } from './definition.ts';

/**
 * Runs all peers of a swarm in this process, on virtual time and a simulated network. Deterministic learners give the same
 * bits for the same seed. Returns the result of each peer that finished. Throws CONFIG_INVALID, TRAINING_DIVERGED.
 */
export async function simulate(definition: SwarmDefinition, options: SimulateOptions = {}): Promise<PeerResult[]> {
  const { stepMs, link, observers } = resolveSimulation(options);
  const { resolveSwarm, tensorsOf } = await import('./definition.ts');
  const { runVirtualPeers } = await import('../../runner/simulator/virtual-swarm.ts');
  const { inlineTrainers } = await import('../../runner/simulator/virtual-trainers.ts');
  const swarm = resolveSwarm(definition);
  const { reports, replicas } = await runVirtualPeers(
    inlineTrainers(() => swarm),
    {
      ...observers,
      config: swarm.config,
      link,
      model: { stepMs, evaluationMs: stepMs },
      keepsEvents: false,
    },
  );
  return reports.map((report, index) => ({ report, tensors: tensorsOf(replicas[index]!, swarm.config) }));
}
