import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { type StrategyName, strategies } from '../../../peer/strategies/registry.ts';
import { privateDataFolders, resolveDataPaths } from '../../../scenarios/data.ts';
import type { Scenario } from '../../../scenarios/define-scenario.ts';
import { withEpochsAsSamples } from '../../../scenarios/epochs.ts';
import { peersCounted } from '../../../scenarios/manifest.ts';
import { manifestDigest } from '../../../src/config/run-identity.ts';
import { isFailure } from '../../../src/support/errors.ts';
import type { Manifest } from '../../../trainer/manifest.ts';
import { runScenario, type ScenarioComponents } from '../run-scenario.ts';
import { type Measures, measuresOf } from './compared-run.ts';
import { type ExternalName, externalRun } from './external/external-run.ts';
import type { PeerHosts, SentBy } from './peer-hosts.ts';

/** The specification of one run. */
export interface Cell {
  readonly scenario: Scenario;
  readonly manifest: Manifest;
  /** The folder in which the run's folder is created. */
  readonly out: string;
  readonly working: string;
  readonly hosts: PeerHosts | null;
}

/** A system to compare: one of the exchange strategies, or an external trainer such as PyTorch DDP. */
export interface Contestant {
  readonly name: string;
  /** The learning rate to use, or to start tuning from. */
  learningRate(scenario: Scenario): number;
  /** Adapts a scenario to this system. */
  prepare(scenario: Scenario, workingFolder: string): Scenario | Promise<Scenario>;
  /** Trains once. Returns the run's folder and measurements, or null if interrupted. */
  run(
    components: ScenarioComponents,
    cell: Cell,
    sentBy: SentBy | null,
  ): Promise<{ folder: string; measures: Measures } | null>;
}

export function strategyContestant(strategy: StrategyName): Contestant {
  return {
    name: strategy,
    learningRate: ({ training }) => training.learningRate,
    prepare: (scenario) => ({ ...scenario, exchange: { ...scenario.exchange, strategy } }),
    async run(components, { scenario, manifest, out, working, hosts }, sentBy) {
      const places = hosts === null ? {} : { places: hosts.places };
      const outcome = await runScenario({ ...components, ...places }, scenario, { out, working });
      const { ending } = outcome;
      if (ending.kind === 'interrupted') return null;
      // A diverged run counts as a miss, not as an error.
      if (ending.kind === 'failed' && !isFailure(ending.error, 'TRAINING_DIVERGED')) throw ending.error;
      return { folder: outcome.folder, measures: measuresOf(outcome, manifest, sentBy) };
    },
  };
}

export const ONE_MACHINE = 'one-machine';

/** The swarm's fastest machine, with all the data and all the samples. */
const oneMachine: Contestant = {
  ...strategyContestant('none'),
  name: ONE_MACHINE,
  async prepare(given, workingFolder) {
    const scenario = await withEpochsAsSamples(given, workingFolder);
    const { data, exchange, limits, simulation } = scenario;
    const placed = await resolveDataPaths(scenario, workingFolder);
    const paths = await privateDataFolders({ data: placed, peers: scenario.peers });
    const step = { ...simulation.step, slowness: Math.min(...[simulation.step.slowness].flat()) };
    return {
      ...scenario,
      peers: 1,
      processes: null,
      data: { ...data, ...(paths && { path: paths }), labelsPerPeer: null, dirichlet: undefined, sizes: undefined },
      exchange: { ...exchange, strategy: 'none', untrusted: false },
      limits: { ...limits, samples: limits.samples * peersCounted(scenario) },
      simulation: { ...simulation, step, faults: [] },
    };
  },
};

/** The values of `--strategies`. */
export const strategyContestants = new Map(
  [...[...strategies.keys()].map((name) => strategyContestant(name as StrategyName)), oneMachine].map((each) => [
    each.name,
    each,
  ]),
);

export function externalContestant(system: ExternalName): Contestant {
  return {
    name: system,
    // Between averaging rounds, a hivemind peer takes hundreds of steps on its own small batches.
    learningRate: ({ training, peers }) => training.learningRate / (system === 'hivemind' ? Math.sqrt(peers) : 1),
    prepare: (scenario) => scenario,
    async run(components, { manifest, out, hosts }, sentBy) {
      const folder = join(out, `seed-${manifest.seed}-${manifestDigest(manifest).slice(0, 8)}`);
      await mkdir(folder, { recursive: true });
      const places = hosts?.places ?? null;
      const measures = await externalRun(components, { system, manifest, folder, places, sentBy });
      return measures && { folder, measures };
    },
  };
}
