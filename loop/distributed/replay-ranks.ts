import type { PeerEvent } from '../../peer/events/events.ts';
import { SimulatedHub } from '../../protocols/transports/simulated/hub.ts';
import { traceLine } from '../../protocols/transports/simulated/trace.ts';
import type { RunEvent } from '../../runner/events/event-sink.ts';
import { Series } from '../../runner/events/series.ts';
import type { Point } from '../../runner/results/report/curves.ts';
import { sum } from '../../runner/results/report/over-peers.ts';
import type { SimulatedSetup } from '../../runner/results/summary/simulation-lines.ts';
import { faultsOf } from '../../runner/simulator/faults.ts';
import { runUnderFaults } from '../../runner/simulator/run-under-faults.ts';
import { virtualLinks } from '../../runner/simulator/virtual-links.ts';
import { VirtualMachine } from '../../runner/simulator/virtual-machine.ts';
import { START_MS } from '../../src/config/simulation.ts';
import { formatSeconds } from '../../src/support/format.ts';
import { seededRandom } from '../../src/support/random.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import { VirtualClock } from '../../src/system/virtual-clock.ts';
import { Mesh } from './mesh.ts';
import { OperationQueue } from './operation-queue.ts';
import { RankReporter } from './rank-reporter.ts';
import { SimulatedRank } from './simulated-rank.ts';
import type { TraceEntry } from './trace.ts';

export interface ReplayInit {
  readonly name: string;
  readonly strategy: string;
  readonly setup: SimulatedSetup;
  readonly log: (event: RunEvent) => void;
  readonly trace?: ((line: string) => void) | undefined;
}

export interface Replay {
  /** Those of the first rank, by step. */
  readonly learningRates: readonly Point[];
  /** Set if a fault has ended the job. */
  readonly failure?: string;
}

/** Times the ranks' traces on simulated machines and links, and logs the events of that run. Throws CONFIG_INVALID. */
export async function replayRanks(
  traces: readonly AsyncGenerator<TraceEntry, void>[],
  { name, strategy, setup, log, trace: write }: ReplayInit,
): Promise<Replay> {
  const { links, step, evaluationMs } = setup;
  const peers = traces.length;
  const random = seededRandom(setup.seed).fork('simulation');
  const clock = new VirtualClock(START_MS, systemClock);
  const stamp = () => ({ atMs: clock.nowMs(), peer: 'runner' }) as const;
  const trace = write && ((peer: string, what: string) => write(traceLine(clock.nowMs() - START_MS, peer, what)));
  const hub = new SimulatedHub({ clock, trace, random: random.fork('links') }, virtualLinks(links));
  const failed = Promise.withResolvers<string>();
  const fail = (problem: string) =>
    failed.resolve(
      `${problem} at ${formatSeconds((clock.nowMs() - START_MS) / 1000)}, which ends a torch.distributed job`,
    );
  const mesh = new Mesh(hub, peers, (rank, other) => fail(`rank ${rank} lost its connection to rank ${other}`));
  await clock.run(mesh.connect());

  const learningRates = new Series<Point>();
  const swarmSteps = (): number => sum(machines.map(({ reporter }) => reporter.steps));
  const model = { stepMs: step.ms, evaluationMs, spread: step.spread, slowness: [step.slowness].flat() };
  const machines = traces.map((trace, rank): SimulatedRank => {
    const traffic = () => mesh.trafficOf(rank);
    const emit = (event: PeerEvent) => log({ index: rank, ...event });
    return new SimulatedRank({
      clock,
      trace,
      createReporter: () => new RankReporter(clock, { rank, peers, name, strategy, traffic, swarmSteps, emit }),
      timing: new VirtualMachine(model, rank, random.fork(`machine ${rank}`)),
      operations: new OperationQueue(mesh, rank),
      onStep: (rate) => rank === 0 && rate !== null && learningRates.add({ x: machines[0]!.reporter.steps, y: rate }),
      onCrash: () => fail(`rank ${rank} crashed`),
    });
  });
  const onFault = (index: number) => log({ ...stamp(), type: 'happened', happening: setup.faults[index]! });
  const plan = { faults: faultsOf(setup.faults, peers), onFault, trace };
  try {
    const running = runUnderFaults({ clock, hub, machines, planned: peers }, plan).then(() => null);
    const failure = await clock.run(Promise.race([running, failed.promise]));
    if (failure === null)
      for (const index of traces.keys()) log({ ...stamp(), type: 'peer-exited', index, code: 0, signal: null });
    log({ ...stamp(), type: 'run-ended', ending: failure === null ? 'finished' : 'failed' });
    return { learningRates: learningRates.points, ...(failure !== null && { failure }) };
  } finally {
    await Promise.all(traces.map((each) => each.return()));
  }
}
