import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { PeerMetrics } from '../../runner/events/run-metrics.ts';
import { trainingLoss } from '../../runner/events/run-metrics.ts';
import { CLEAN_CODES, FILES } from '../../runner/launch/host/protocol.ts';
import { samplesPerSecond } from '../../runner/results/sinks/progress-table.ts';
import type { PeerSummary } from '../../runner/results/summary/summary.ts';
import type { Column, FetchedLaunch, LaunchRules, Workload } from '../../runner/results/workload.ts';
import type { MetricName } from '../../src/config/metrics.ts';
import { isGossip } from '../../src/config/swarm-config.ts';
import { withoutSource } from '../../src/methods/method-code.ts';
import { formatBytes, formatCount, formatPercent, formatQuantity, formatScore } from '../../src/support/format.ts';
import type { Manifest } from '../manifest.ts';
import { START_FILE } from '../resolver/manifest.ts';
import { acceptedDigests } from '../upgrade-manifest.ts';
import { manifestMismatch } from './manifest-mismatch.ts';
import type { TrainerExtras } from './trainer-lines.ts';
import { trainerLines } from './trainer-lines.ts';
import type { Summary } from './trainer-summary.ts';
import { summarize } from './trainer-summary.ts';

const launch: LaunchRules = {
  cleanCodes: CLEAN_CODES.trainer,
  isCrash: () => false,
  startHint: null,
  uploadedFiles: ['manifest.json', START_FILE],
  savesOwnFiles: false,
  neededPeers: () => 1,
  hasResults: hasModels,
};

/** The built-in trainer, whose manifest describes its run. */
export function trainerWorkload(manifest: Manifest, extras: TrainerExtras = {}): Workload<Summary> {
  const { name, peers, exchange, model, seed } = manifest;
  const { metric } = manifest.target;
  return {
    unit: 'samples',
    outline: manifest,
    digests: acceptedDigests(manifest),
    mayGossip: isGossip(manifest),
    settingsFiles: { 'manifest.json': withoutSource(manifest) },
    heading: `${name}: ${formatQuantity(peers, 'peer')}, ${exchange.strategy}, ${model.name}, seed ${seed}`,
    launch,
    // The peers decide when the target is reached, and report that in an event of its own.
    meetsTarget: () => null,
    mismatchAmong: (processes) => manifestMismatch(manifest, processes),
    requireTarget: () => {},
    summarize: (metrics) => summarize(manifest, metrics),
    hasSucceeded: ({ converged, peers }) => converged ?? peers.some(({ ending }) => ending === 'finished'),
    problemOf: () => null,
    linesOf: (summary) => trainerLines(summary, extras),
    describe: (summary) => describe(manifest, summary),
    scoresOf: (peer) => ({ [metric]: peer[metric] }),
    progressColumns: () => progressColumnsOf(metric),
    peerColumns: peerColumnsOf(metric),
    scalarsOf: (metrics) => [
      { curves: metrics.peers.map(({ evaluations }) => evaluations.points), scoreTag: metric, bytesTag: 'bytes_sent' },
    ],
    figuresOf: async (metrics, summary) => (await import('./trainer-figures.ts')).trainerFigures(metrics, summary),
  };
}

/** The dense models of all peers are equal, so one is enough. */
function hasModels({ finishedShards, folder, metrics }: FetchedLaunch): boolean {
  const isHere = (shard: number) => existsSync(join(folder, FILES.models, `${shard}.mur`));
  const isDense = (shard: number) => metrics.peers[shard]!.report!.isCompressed === undefined;
  const hasDenseModel = finishedShards.some((shard) => isDense(shard) && isHere(shard));
  return (
    finishedShards.length > 0 && finishedShards.every((shard) => isHere(shard) || (isDense(shard) && hasDenseModel))
  );
}

function describe({ peers, model, data, seed, exchange }: Manifest, { backend, samplesPerSecond }: Summary): string[] {
  const shards = [
    data.labelsPerPeer && `${data.labelsPerPeer} labels per peer`,
    data.dirichlet && `Dirichlet split (${data.dirichlet})`,
    data.sizes && 'unequal shards',
  ];
  const speed = samplesPerSecond === null ? '' : `, ${formatCount(samplesPerSecond)} samples/s`;
  return [
    `${peers} ${peers === 1 ? 'peer' : 'peers'}`,
    model.name,
    [data.kind, ...shards].filter(Boolean).join(', '),
    `strategy ${exchange.strategy}`,
    `seed ${seed}`,
    `backend ${backend ?? 'unknown'}${speed}`,
  ];
}

const progressColumnsOf = (metric: MetricName): Column<PeerMetrics>[] => [
  { title: 'round', of: ({ report, progress }) => report?.rounds ?? (progress?.round || null), format: formatCount },
  { title: 'samples/s', of: samplesPerSecond, format: formatCount, minColumns: 90 },
  { title: 'train loss', of: trainingLoss, format: (loss) => formatScore(loss, 'loss') },
  { title: metric, of: (peer) => peer[metric], format: (score) => formatScore(score, metric) },
];

const peerColumnsOf = (metric: MetricName): Column<PeerSummary>[] => [
  { title: 'rounds', of: ({ rounds }) => rounds, format: formatCount },
  { title: 'samples', of: ({ samples }) => samples, format: formatCount },
  { title: metric, of: (peer) => peer[metric], format: (score) => formatScore(score, metric) },
  { title: 'model file', of: ({ replicaBytes }) => replicaBytes, format: formatBytes },
  ...(metric === 'accuracy'
    ? [{ title: 'local accuracy', of: ({ latentAccuracy }: PeerSummary) => latentAccuracy, format: formatPercent }]
    : []),
];
