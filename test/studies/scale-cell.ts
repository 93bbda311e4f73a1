import type { PeerReport } from '../../peer/events/events.ts';
import type { Network } from '../../protocols/network.ts';
import { virtualLinks } from '../../runner/simulator/virtual-links.ts';
import { runVirtualPeers } from '../../runner/simulator/virtual-swarm.ts';
import { spread } from '../../runner/summary/summary.ts';
import { RemoteTrainers } from '../../runner/trainer/simulator/remote-trainers.ts';
import { resolveScenario } from '../../scenarios/define-scenario.ts';
import { manifestOf } from '../../scenarios/manifest.ts';
import gossipScale from '../../scenarios/scripts/gossip-scale.ts';
import { fixedPointUnit } from '../../src/sum/fixed-point.ts';
import { seededRandom } from '../../src/support/random.ts';
import { systemClock } from '../../src/support/system-clock.ts';
import { chooseBackend } from '../../trainer/compute/backends.ts';
import { createCompute } from '../../trainer/compute/tensorflow-compute.ts';
import { digitsDataset } from '../../trainer/data/builtin/digits.ts';
import { evaluationSamples } from '../../trainer/data/sampling/evaluation-samples.ts';
import { swarmConfigOf } from '../../trainer/learner/swarm-config-of.ts';
import { type EgressEvent, egressOf } from './egress.ts';
import { SpreadWatch } from './spread-watch.ts';
import { synchronousAccuracy } from './synchronous.ts';

/** The results for one swarm size. Rates are means across peers, in virtual time since the first peer started. */
export interface ScaleRow {
  readonly peers: number;
  /** The mean number of rounds per peer. */
  readonly rounds: number;
  readonly swarmSamples: number;
  readonly sentBytesPerSecond: number;
  readonly receivedBytesPerSecond: number;
  /** Each peer's send rate during training, as a fraction of its budget. */
  readonly egress: { readonly min: number; readonly median: number; readonly max: number };
  readonly connections: number;
  /** The median staleness across peers, including the time that a value spends in the residual. */
  readonly ageSeconds: { readonly p50: number; readonly p99: number };
  /** The median number of rounds from an update's publication until every peer has applied it. */
  readonly spreadRounds: number;
  /** The accuracy of the shared weights on `TEST_SAMPLES` samples. */
  readonly accuracy: number;
  /** The accuracy of synchronous dense training on the same number of samples. */
  readonly denseAccuracy: number;
  /** Whether all peers ended with the same fingerprint. */
  readonly equal: boolean;
  /** The total number of remote updates that peers applied. */
  readonly deliveries: number;
  readonly wallSeconds: number;
  readonly cpuSeconds: number;
  /** The peak so far of this process, which runs all swarm sizes in turn. */
  readonly peakRssBytes: number;
}

/** Enough samples that an accuracy near 80% varies by at most half a point by chance. */
const TEST_SAMPLES = 10_000;

/** Simulates `gossip-scale` until the swarm has trained on `rounds` rounds' worth of samples at the initial setting. */
export async function runScaleCell(peers: number, rounds: number): Promise<ScaleRow> {
  await chooseBackend('wasm');
  const { data, training, exchange, evaluation, limits, simulation, seed } = resolveScenario(gossipScale);
  const eachSamples = rounds * training.batchSize * exchange.localSteps;
  const scenario = resolveScenario({
    ...gossipScale,
    peers,
    // Keep the peers' own evaluations small, because the study does not use them.
    data: { ...data, test: evaluation.samples },
    evaluation: { ...evaluation, everySamples: eachSamples },
    limits: { ...limits, samples: eachSamples },
  });
  const dataset = digitsDataset({ seed, train: data.train!, test: TEST_SAMPLES });
  const samples = evaluationSamples(dataset, evaluation.samples, seededRandom(seed).fork('evaluation'));
  const manifest = await manifestOf(scenario, process.cwd());
  const { topology } = manifest.model;
  const compute = await createCompute({ topology, backend: 'wasm' });
  const components = { compute, dataset, samples };
  const stepMs = Number(simulation.step.ms);
  const trainers = new RemoteTrainers();
  const watch = new SpreadWatch();
  const networks: Network[] = [];
  const events: EgressEvent[] = [];
  let firstMs = Number.POSITIVE_INFINITY;
  let lastMs = 0;
  let connections = 0;
  try {
    await trainers.load(manifest);
    const startMs = systemClock.nowMs();
    const startCpu = process.cpuUsage();
    const { reports, replicas } = await runVirtualPeers(trainers, {
      config: swarmConfigOf(manifest),
      link: virtualLinks(simulation.links),
      model: { stepMs, evaluationMs: simulation.evaluationMs },
      keepsEvents: false,
      watch: { network: (each) => networks.push(each) },
      onPublished: ({ origin }) => watch.published(origin),
      accompany: (all, clock) => watch.accompany(all, clock),
      onEvent: (event) => {
        firstMs = Math.min(firstMs, event.atMs);
        lastMs = Math.max(lastMs, event.atMs);
        if (event.type === 'progress' || event.type === 'finishing') events.push(event);
        if (event.type === 'finishing' && connections === 0)
          connections = mean(networks.map((each) => each.connected.size));
      },
    });
    const cpu = process.cpuUsage(startCpu);
    const wallSeconds = (systemClock.nowMs() - startMs) / 1000;
    return {
      peers,
      rounds: mean(reports.map((report) => report.rounds)),
      swarmSamples: manifest.limits.samples,
      ...measured(reports, (lastMs - firstMs) / 1000),
      egress: spread(egressOf(events).map((bytesPerSecond) => bytesPerSecond / exchange.budgetBytesPerSecond!))!,
      connections,
      accuracy: (await compute.evaluate(weightsOf(replicas[0]!, exchange.latticeBits), samples.whole)).accuracy!,
      spreadRounds: watch.medianMs() / (stepMs * exchange.localSteps),
      denseAccuracy: await synchronousAccuracy(components, manifest),
      wallSeconds,
      cpuSeconds: (cpu.user + cpu.system) / 1e6,
      peakRssBytes: 1024 * process.resourceUsage().maxRSS,
    };
  } finally {
    await trainers.stop();
    compute.dispose();
  }
}

function measured(reports: readonly PeerReport[], seconds: number) {
  const ages = reports.flatMap(({ updateAgeSeconds }) => updateAgeSeconds ?? []);
  return {
    sentBytesPerSecond: mean(reports.map(({ bytesSent }) => bytesSent)) / seconds,
    receivedBytesPerSecond: mean(reports.map(({ bytesReceived }) => bytesReceived)) / seconds,
    ageSeconds: { p50: median(ages.map(({ p50 }) => p50)), p99: median(ages.map(({ p99 }) => p99)) },
    equal: new Set(reports.map(({ fingerprint }) => fingerprint)).size === 1,
    deliveries: sum(reports.flatMap(({ applied }) => Object.values(applied))),
  };
}

function weightsOf(sum: Int32Array, latticeBits: number): Float32Array {
  const unit = fixedPointUnit(latticeBits);
  return Float32Array.from(sum, (value) => value * unit);
}

function median(values: readonly number[]): number {
  return spread(values)?.median ?? Number.NaN;
}

function mean(values: readonly number[]): number {
  return sum(values) / values.length;
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
