import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { allStrategies, type StrategyName } from '../../peer/strategies/registry.ts';
import { simulationSchema } from '../../src/config/simulation.ts';
import { privateDataFolders, resolveDataPaths } from '../resolver/data.ts';
import type { Scenario } from '../resolver/define-scenario.ts';
import { peersCounted } from '../resolver/manifest.ts';
import type { ScenarioComponents } from '../run/run-scenario.ts';
import { type ExternalName, externalRun } from './external/external-run.ts';
import { type Cell, type MeasuredRun, measuredRun } from './measured-run.ts';
import type { SentBy } from './peer-hosts.ts';

/** A system to compare: one of the exchange strategies, or an external trainer such as PyTorch DDP. */
export interface Contestant {
  readonly name: string;
  /** The learning rate to use, or to start tuning from. */
  learningRate(scenario: Scenario): number;
  /** Adapts a scenario to this system. It removes the settings that the system has no use for. */
  prepare(scenario: Scenario, workingFolder: string): Scenario | Promise<Scenario>;
  /** Trains once with real processes. Returns null if interrupted. */
  run(components: ScenarioComponents, cell: Cell, sentBy: SentBy | null): Promise<MeasuredRun | null>;
}

export function strategyContestant(strategy: StrategyName): Contestant {
  return {
    name: strategy,
    learningRate: ({ training }) => training.learningRate,
    prepare: (scenario) => ({ ...scenario, exchange: { ...scenario.exchange, strategy } }),
    run: measuredRun,
  };
}

export const ONE_MACHINE = 'one-machine';

/** The swarm's fastest machine, with all the data and all the samples. It is the same for all links. */
const oneMachine: Contestant = {
  ...strategyContestant('none'),
  name: ONE_MACHINE,
  async prepare(scenario, workingFolder) {
    const { data, limits, simulation } = scenario;
    const placed = await resolveDataPaths(scenario, workingFolder);
    const paths = await privateDataFolders({ data: placed, peers: scenario.peers });
    const step = { ...simulation.step, slowness: Math.min(...[simulation.step.slowness].flat()) };
    const unsplit = { labelsPerPeer: null, dirichlet: undefined, sizes: undefined, weighting: undefined };
    return {
      ...withoutExchange(scenario),
      peers: 1,
      processes: null,
      data: { ...data, ...(paths && { path: paths }), ...unsplit },
      limits: { ...limits, samples: limits.samples * peersCounted(scenario) },
      simulation: { ...simulation, links: simulationSchema.parse({}).links, step, faults: [] },
    };
  },
};

function withoutExchange(scenario: Scenario): Scenario {
  const { latticeBits } = scenario.exchange;
  return { ...scenario, exchange: { strategy: 'none', budgetBytesPerSecond: null, latticeBits, untrusted: false } };
}

/** Returns the values of `--strategies`, including those that the loaded scripts define. */
export function strategyContestants(): Map<string, Contestant> {
  const all = [...[...allStrategies().keys()].map((name) => strategyContestant(name as StrategyName)), oneMachine];
  return new Map(all.map((each) => [each.name, each]));
}

export function externalContestant(system: ExternalName): Contestant {
  return {
    name: system,
    // Between averaging rounds, a hivemind peer takes hundreds of steps on its own small batches.
    learningRate: ({ training, peers }) => training.learningRate / (system === 'hivemind' ? Math.sqrt(peers) : 1),
    prepare: withoutExchange,
    async run(components, { run: { manifest }, out, name }, sentBy) {
      const folder = join(out, name);
      await mkdir(folder, { recursive: true });
      const places = components.places ?? null;
      const measures = await externalRun(components, { system, manifest, folder, places, sentBy });
      return measures && { folder, measures };
    },
  };
}
