import { foreignSettings } from '../../peer/strategies/exchange-settings.ts';
import { allStrategies, type StrategyName } from '../../peer/strategies/registry.ts';
import { ONE_MACHINE } from '../../runner/compare/comparison.ts';
import { assign } from '../../src/config/overrides.ts';
import { simulationSchema } from '../../src/config/simulation.ts';
import { privateDataFolders, resolveDataPaths } from '../resolver/data.ts';
import type { Scenario } from '../resolver/define-scenario.ts';
import { peersCounted } from '../resolver/manifest.ts';

/** A system to compare: one machine, or one of the exchange strategies. */
export interface Contestant {
  readonly name: string;
  /** Whether a field, such as `exchange.density`, can affect it. */
  takes(path: string): boolean;
  /** Adapts a scenario to this system. It removes the settings that the system has no use for. */
  prepare(scenario: Scenario): Scenario | Promise<Scenario>;
}

export function strategyContestant(strategy: StrategyName): Contestant {
  return {
    name: strategy,
    takes(path) {
      if (path === 'exchange.strategy') return false;
      const [section, ...field] = path.split('.');
      return section !== 'exchange' || foreignSettings(assign({ strategy }, field, 1)).length === 0;
    },
    prepare: (scenario) => ({ ...scenario, exchange: { ...scenario.exchange, strategy } }),
  };
}

/** The swarm's fastest machine, with all the data and all the samples. It is the same for all links. */
const oneMachine: Contestant = {
  name: ONE_MACHINE,
  takes: (path) => !/^(exchange\.(?!latticeBits$)|simulation\.(links\.|faults$))/.test(path),
  async prepare(scenario) {
    const { data, exchange, limits, simulation } = scenario;
    const placed = await resolveDataPaths(scenario, process.cwd());
    const paths = await privateDataFolders({ data: placed, peers: scenario.peers });
    const step = { ...simulation.step, slowness: Math.min(...[simulation.step.slowness].flat()) };
    const unsplit = { labelsPerPeer: null, dirichlet: undefined, sizes: undefined, weighting: undefined };
    return {
      ...scenario,
      exchange: { strategy: 'none', budgetBytesPerSecond: null, latticeBits: exchange.latticeBits, untrusted: false },
      peers: 1,
      processes: null,
      data: { ...data, ...(paths && { path: paths }), ...unsplit },
      limits: { ...limits, samples: limits.samples * peersCounted(scenario) },
      simulation: { ...simulation, links: simulationSchema.parse({}).links, step, faults: [] },
    };
  },
};

/** Returns the values of `--strategies`, including those that the loaded scripts define. */
export function strategyContestants(): Map<string, Contestant> {
  const all = [...[...allStrategies().keys()].map((name) => strategyContestant(name as StrategyName)), oneMachine];
  return new Map(all.map((each) => [each.name, each]));
}
