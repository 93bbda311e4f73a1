/** @module-tag slow */
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { strategies } from '../../../peer/strategies/registry.ts';
import { schemaNode } from '../../../src/config/check.ts';
import { leaves } from '../../../src/config/overrides.ts';
import { isFailure } from '../../../src/support/errors.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { systemClock } from '../../../src/system/system-clock.ts';
import { applyOverrides, parseOverride } from '../../../trainer/resolver/overrides.ts';
import { scenarioSchema } from '../../../trainer/resolver/schema.ts';
import { runScenario } from '../../../trainer/run/run-scenario.ts';
import { scenarioOf } from '../../../trainer/run/scenario-of.ts';
import { TrainerThreadPool } from '../../../trainer/simulator/thread-pool.ts';

/** The fields that cannot affect a simulation's training, each with its reason. */
const WITHOUT_EFFECT = {
  name: "names the run's folder",
  describe: 'is only printed by murmur list',
  processes: 'only places real peers in processes',
  mode: 'selects this simulator',
  backend: 'selects the code that computes the same gradients',
  control: 'adds a second run afterward',
  'exchange.strategy': 'is what the tests differ in',
  'training.guard': 'only affects runs that diverge',
  'simulation.trace': 'only writes a file',
};

/** The same for single strategies. */
const WITHOUT_EFFECT_ON: Record<string, Record<string, string>> = {
  none: { 'simulation.links.corruption': 'concerns updates', 'simulation.coding': 'concerns updates' },
};

/** A value for each other field, with the assignments that both of the compared runs get. */
const CHANGES: Record<string, readonly string[]> = {
  seed: ['2'],
  peers: ['4'],
  model: ['mlp-64'],
  structure: ['weight-norm'],
  start: ['START'],
  newHead: ['true', 'start=START'],
  'task.name': ['regression'],
  'task.labelSmoothing': ['0.2'],
  'task.classWeights': ['[1,2,3]'],
  'data.kind': ['digits'],
  'data.path': ['FOLDER/data/other.csv'],
  'data.seed': ['2'],
  'data.train': ['100'],
  'data.test': ['10'],
  'data.labelsPerPeer': ['1'],
  'data.dirichlet': ['0.5'],
  'data.sizes': ['[3,1,1]'],
  'data.weighting': ['equal'],
  'data.target': ['group'],
  'data.columns': ['.x=drop'],
  'data.context': ['8'],
  'data.tokens': ['bytes'],
  'data.size': ['8'],
  'data.augment': ['true'],
  'data.shards': ['own'],
  'data.testPath': ['FOLDER/data/other.csv'],
  'data.classes': ['a,b,c'],
  'training.batchSize': ['5'],
  'training.learningRate': ['0.02'],
  'training.momentum': ['0.5'],
  'training.schedule': ['constant'],
  'training.clipNorm': ['0.1'],
  'training.l1': ['0.01'],
  'training.optimizer': ['adamw'],
  'training.weightDecay': ['0.1'],
  'training.beta2': ['0.9'],
  'training.warmup': ['0.5'],
  'exchange.budgetBytesPerSecond': ['2000'],
  'exchange.localSteps': ['3'],
  'exchange.partitions': ['3'],
  'exchange.density': ['0.4'],
  'exchange.warmup': ['[0.9]'],
  'exchange.lookahead': ['3'],
  'exchange.contribution': ['sqrt'],
  'exchange.staleness': ['2', 'simulation.links.latencyMs=200'],
  'exchange.topology': ['gossip', 'peers=5'],
  'exchange.feeds': ['2'],
  'exchange.parameters': [
    '.fragments=3',
    '.receivers=1',
    '.outerLearningRate=0.3',
    '.outerMomentum=0.5',
    '.warmupFraction=0.8',
  ],
  'exchange.latticeBits': ['16'],
  'exchange.untrusted': ['true'],
  'compression.enabled': ['true'],
  'compression.goal': ['2 kB'],
  'compression.density': ['0.5'],
  'compression.levels': ['16'],
  'compression.pruner': ['global-magnitude'],
  'compression.quantizer': ['uniform', 'compression.enabled=true'],
  'compression.parameters': ['.unknown=1'],
  'compression.regularizer': ['group-lasso'],
  'compression.coder': ['huffman'],
  'compression.distillation': ['5'],
  'evaluation.everySamples': ['100'],
  'evaluation.samples': ['10', 'evaluation.everySamples=100'],
  'target.metric': ['loss'],
  'target.value': ['0.4'],
  'target.replicaBytes': ['100', 'target.value=0.4'],
  'limits.samples': ['1500'],
  'limits.epochs': ['5'],
  'limits.per': ['peer'],
  'limits.seconds': ['0.1'],
  'simulation.links.uplinkMbits': ['0.1'],
  'simulation.links.downlinkMbits': ['0.1'],
  'simulation.links.latencyMs': ['20'],
  'simulation.links.jitterMs': ['20'],
  'simulation.links.overtakingMs': ['20'],
  'simulation.links.connectionSeconds': ['0.3'],
  'simulation.links.corruption': ['0.2'],
  'simulation.step.ms': ['7'],
  'simulation.step.spread': ['0.5'],
  'simulation.step.slowness': ['2'],
  'simulation.evaluationMs': ['10'],
  'simulation.coding': ['blocking'],
  'simulation.faults': ['{"kind":"slow","peer":1,"slowness":3,"atMs":10}'],
};

/** The fields that no strategy sees, so that one is enough. */
const BESIDE_THE_STRATEGY = [
  // The model, the data and the scores.
  /^(model|structure|newHead|task\.|data\.(?!sizes|weighting|shards)|target\.(?!value)|evaluation\.samples)/,
  // Other ways to give `limits.samples`.
  /^limits\.(epochs|per)/,
  // How a replica is compressed.
  /^compression\.(?!enabled)/,
  // The speed of the simulated machines and links.
  /^simulation\.(?!coding|links\.corruption)/,
];

/** The optimizer's fields. A trainer knows only whether its strategy is planned, so `adaptive` and `partial` are enough. */
const OF_THE_OPTIMIZER = /^training\.(?!batchSize)/;

/** Strategies that differ from another only in their settings, and in how they encode or combine updates. */
const VARIANTS = {
  partial: ['trellis', 'dense', 'ako'],
  'all-reduce': ['parameter-server'],
  diloco: ['local-sgd'],
  dgc: ['sparseloco'],
  'ad-psgd': ['divshare'],
  consgd: ['dynsgd'],
};
const OF_A_VARIANT = /^(exchange\.|data\.(sizes|weighting))/;

function isTriedWith(strategy: string, field: string): boolean {
  if (WITHOUT_EFFECT_ON[strategy]?.[field] !== undefined) return false;
  if (strategy === 'adaptive') return true;
  if (Object.values(VARIANTS).flat().includes(strategy)) return OF_A_VARIANT.test(field);
  if (OF_THE_OPTIMIZER.test(field)) return strategy === 'partial';
  return !BESIDE_THE_STRATEGY.some((pattern) => pattern.test(field));
}

const threads = new TrainerThreadPool({ includesOwnThread: true });
let folder: string;
let start: string;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-settings-'));
  // Each run looks for test data near its table, which would otherwise list the whole temporary folder.
  await mkdir(join(folder, 'data'));
  for (const name of ['rows', 'other']) {
    const random = seededRandom(name);
    const rows = Array.from({ length: 240 }, (_, row) => {
      const features = [0, 1, 2].map((column) => (Number(column === row % 3) + 0.5 * random.normal()).toFixed(3));
      return [...features, 'uv'[random.below(2)], 'abc'[row % 3]].join();
    });
    await writeFile(join(folder, `data/${name}.csv`), ['x,y,z,group,label', ...rows].join('\n'));
  }
  start = (await run('none', ['seed=9'])).summary.peers[0]!.file!;
});
afterAll(() => rm(folder, { recursive: true }));

async function run(strategy: string, set: readonly string[]) {
  // These need more steps to have several rounds.
  const samples = ['diloco', 'sparseloco'].includes(strategy) ? 1300 : 650;
  const definition = {
    ...({ name: 'settings', peers: 3, mode: 'simulated', model: 'linear-mlp-64', limits: { samples } } as const),
    data: { kind: 'table', path: join(folder, 'data/rows.csv'), target: 'label' } as const,
    training: { learningRate: 0.05, batchSize: 8 },
    evaluation: { everySamples: 1e6 },
  };
  const assignments = set.map((text) => text.replace('FOLDER', folder).replace('START', () => start));
  const overrides = [`exchange.strategy=${strategy}`, ...assignments].map(parseOverride);
  const scenario = await scenarioOf(applyOverrides(definition, overrides), {});
  const peerCommand = { module: '', execArgv: [] };
  const components = { clock: systemClock, peerCommand, progress: { write() {} }, warn() {}, threads };
  const outcome = await runScenario({ ...components, interrupt: new AbortController().signal }, scenario, {
    out: folder,
    working: folder,
  });
  const summary = {
    ...outcome.summary,
    peers: outcome.summary.peers.map((peer) => ({ ...peer, file: join(outcome.folder, peer.file ?? '') })),
  };
  return { ...outcome, summary };
}

/** Returns what a run has done, and what it has warned of or refused. */
async function outcomeOf(strategy: string, set: readonly string[]): Promise<{ trace: string | null; remarks: string }> {
  try {
    const { folder: path, summary, metrics } = await run(strategy, set);
    const names = await readdir(join(path, 'replicas')).catch(() => []);
    const sums = names
      .filter((name) => name.endsWith('.int32'))
      .map((name) => readFile(join(path, 'replicas', name), 'base64'));
    const scores = metrics.peers.map(({ evaluations }) => evaluations.points);
    const sizes = summary.peers.map(({ replicaBytes }) => replicaBytes);
    const trace = JSON.stringify([
      await Promise.all(sums),
      scores,
      sizes,
      summary.bytes,
      summary.converged,
      metrics.finishedAtMs,
    ]);
    await rm(path, { recursive: true });
    const ignored = summary.warningMessages.filter(({ code }) => code === 'SETTINGS_IGNORED');
    return { trace, remarks: ignored.map(({ message }) => message).join('\n') };
  } catch (error) {
    if (!isFailure(error)) throw error;
    return { trace: null, remarks: error.message };
  }
}

test('every field is either changed here, or has a reason why it cannot affect training', () => {
  const fields = [...leaves(schemaNode(scenarioSchema), '').keys()];
  expect([...Object.keys(CHANGES), ...Object.keys(WITHOUT_EFFECT)].sort()).toEqual(fields.sort());
});

test.each([...strategies.keys()])(
  'with %s, each setting either changes the run or is named in a message',
  async (strategy) => {
    const unchanged = new Map<string, Promise<{ trace: string | null }>>();
    const problems: string[] = [];
    for (const [field, values] of Object.entries(CHANGES)) {
      if (!isTriedWith(strategy, field)) continue;
      const entries = values.filter((value) => value.startsWith('.')).map((entry) => field + entry);
      const context = entries.length > 0 ? [] : values.slice(1);
      if (!unchanged.has(context.join())) unchanged.set(context.join(), outcomeOf(strategy, context));
      const before = await unchanged.get(context.join())!;
      expect(before.trace, context.join()).not.toBeNull();
      for (const assignment of entries.length > 0 ? entries : [`${field}=${values[0]}`]) {
        const { trace, remarks } = await outcomeOf(strategy, [...context, assignment]);
        const isNamed = remarks.includes(assignment.split('=')[0]!);
        if (trace === before.trace && !isNamed) problems.push(`${assignment} is ignored in silence`);
        if (trace !== before.trace && trace !== null && isNamed)
          problems.push(`${assignment} is said to have no effect`);
        // Private data needs another `data.path`, which the refusal names instead.
        if (trace === null && !isNamed && field !== 'data.shards')
          problems.push(`${assignment} is refused with: ${remarks}`);
      }
    }
    expect(problems).toEqual([]);
  },
);
