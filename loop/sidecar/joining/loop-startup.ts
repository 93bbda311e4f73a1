import type { Engine } from '../../../peer/engine/engine.ts';
import type { SwarmNode } from '../../../peer/engine/swarm-node.ts';
import type { Member } from '../../../peer/membership/member.ts';
import { MAX_STEPS } from '../../../peer/planner/round-plan.ts';
import type { PeerName } from '../../../src/sum/origin.ts';
import { configError } from '../../../src/support/errors.ts';
import { formatCount } from '../../../src/support/format.ts';
import type { LoopStatusBoard } from '../loop-status.ts';
import type { SidecarInit } from '../sidecar-parts.ts';
import { olderStateError } from '../storage/resume-checks.ts';
import { discoverMembers } from './member-discovery.ts';
import { requireSameOptions } from './same-start.ts';
import { type AgreementComponents, agreeOnStart } from './start-agreement.ts';

/**
 * Where the weights of a peer that has just joined came from: its `own` loop, that of another `shard`, its state
 * folder's `checkpoint`, or a `swarm` that had trained already.
 */
export type StartSource =
  { readonly kind: 'own' | 'checkpoint' | 'swarm' } | { readonly kind: 'shard'; readonly shard: number };

export interface LoopStart {
  readonly source: StartSource;
  /** The steps that earlier processes may have taken on this peer's data: all that belong to no other shard. */
  readonly earlierSteps: number;
}

export interface LoopStartupComponents extends AgreementComponents {
  readonly engine: Engine;
  readonly status: LoopStatusBoard;
  /** Starts the background exchange. */
  readonly onStarted: () => void;
  /** Returns whether the initial weights that this peer now holds have the sparsity of its replica. */
  readonly hasPrunedStart: () => boolean;
}

export interface LoopStartupInit extends Pick<SidecarInit, 'config' | 'launch' | 'run' | 'state'> {
  readonly signal: AbortSignal;
}

/** Joins the swarm, agrees on the initial weights, catches up, and sets the step count at which the loop begins. */
export async function startLoop(components: LoopStartupComponents, init: LoopStartupInit): Promise<LoopStart> {
  const { node, engine, status, onStarted, hasPrunedStart } = components;
  const { members, metrics } = node;
  const { config, launch, state } = init;
  let isLate = false;
  let sourceShard: number | null = null;
  let isRestoring = false;
  let ownStep = 0;
  const setFirstStep = async () => {
    // Updates that have arrived may not have been applied yet.
    await engine.rounds.absorb();
    ownStep = metrics.swarm.own;
    if (status.schedule !== null) {
      status.schedule.agree(!isLate && !isRestoring && !status.hasMetResumingPeer);
      status.advance(0);
    } else if (isLate || (ownStep === 0 && status.hasMetResumingPeer)) {
      // Peers that resume together each go on from their own checkpoint, so that a slow one skips none of its steps.
      const others = members.live().length > 0 || isRestoring ? members.live() : [...members.all()];
      metrics.swarm.recordOwn(Math.max(0, ...others.map(progressOf)) + engine.data.furtherSteps);
    }
  };
  await engine.join(
    {
      checksShard: true,
      onLoaded: (hasCheckpoint) => {
        isRestoring = hasCheckpoint;
        if (!isRestoring && status.schedule === null) metrics.swarm.recordOwn(launch.step);
      },
      onStarted,
      onReady: () => {
        isLate = members.live().some(({ status }) => status?.state === 'training' || status?.state === 'finishing');
      },
      onMet: async () => {
        const listed = await discoverMembers(components, config);
        claimShard(node, components.network.self, config.peers);
        requireSameOptions(node, status.status);
        status.onJoined();
        const checks = { isLate: () => status.hasMetRunningPeer, hasPrunedStart };
        sourceShard = await agreeOnStart(components, launch, state ?? 'state', listed, checks);
        isLate ||= status.hasMetRunningPeer;
        if (isLate) node.exchange.catchUp.onJoinedLate();
      },
      onTraining: setFirstStep,
    },
    init.signal,
    { run: init.run },
  );
  const source = sourceOf(components, { isLate, isRestoring, sourceShard, ownStep });
  checkReplacedWeights(components, init, source);
  const loadedSteps = isRestoring || status.schedule !== null ? 0 : launch.step;
  return { source, earlierSteps: ownStep - loadedSteps + stepsOfPredecessors(node) };
}

/** The steps that a loop has taken on the shares of others have not moved its schedule. */
function progressOf({ samples, status }: Member): number {
  return samples - (status?.data?.furtherSteps ?? 0);
}

/** A peer that restarts without its state folder has a new name, and the shard of its old one may be unknown. */
function stepsOfPredecessors({ members, metrics, shard }: SwarmNode): number {
  let steps = 0;
  for (const [name, samples] of metrics.swarm.ofOthers())
    if ((members.get(name)?.status?.shard ?? shard.number) === shard.number) steps += samples;
  return steps;
}

function sourceOf(
  { node, status }: LoopStartupComponents,
  {
    isLate,
    isRestoring,
    sourceShard,
    ownStep,
  }: { isLate: boolean; isRestoring: boolean; sourceShard: number | null; ownStep: number },
): StartSource {
  const step = status.schedule?.progress.steps ?? node.metrics.swarm.own;
  if (isRestoring && (status.schedule === null ? step === ownStep : !isLate)) return { kind: 'checkpoint' };
  if (step > 0 && (isLate || !node.exchange.inbox.taken.isEmpty())) return { kind: 'swarm' };
  return sourceShard === null ? { kind: 'own' } : { kind: 'shard', shard: sourceShard };
}

/** Throws STATE_UNUSABLE if the state folder would replace much later weights. Those of a running swarm get a warning. */
function checkReplacedWeights(components: LoopStartupComponents, init: LoopStartupInit, source: StartSource): void {
  const { node, status } = components;
  const { launch, state } = init;
  if (launch.step === 0 || source.kind === 'own') return;
  const others = source.kind === 'checkpoint' ? [] : node.members.live().map(progressOf);
  const step = status.schedule?.progress.steps ?? Math.max(node.metrics.swarm.own, ...others);
  // The latest of a loop's periodic checkpoints has over half of the run's steps, so this is an ordinary resume.
  if (launch.step > step / 2 && step > launch.step / 2) return;
  // A checkpoint lacks the steps since the last sync.
  if (source.kind === 'checkpoint' && step + MAX_STEPS < launch.step && !status.hasMetRunningPeer)
    throw olderStateError(state!, Math.floor(step), launch.step);
  const loaded = `the weights of step ${formatCount(launch.step)} that this peer has loaded`;
  const owner = source.kind === 'shard' ? `shard ${source.shard}` : source.kind === 'swarm' ? 'the swarm' : state;
  const hint = 'to roll back, stop all peers, and start them from the same checkpoint with empty state folders';
  node.reporter.warn('WEIGHTS_REPLACED', `${loaded} were replaced with those of ${owner}; ${hint}`);
}

/**
 * Throws CONFIG_INVALID if another live peer has this peer's shard. Of two peers that start together, the one with the
 * lower ID keeps it. A run with a single shard does not split its data, so further peers are welcome.
 */
function claimShard(node: SwarmNode, self: PeerName, planned: number): void {
  const { members } = node;
  const shard = node.shard.number;
  const holdsShard = ({ name, status }: Member) => {
    if (status?.shard !== shard) return false;
    if (status.state === 'finishing') return true;
    // A peer that lists its applied updates without finishing is leaving, as the sidecar of a killed loop does.
    if (status.applied !== null) return false;
    return status.state === 'training' || name < self;
  };
  const holder = members.live().find(holdsShard);
  if (holder === undefined || planned === 1) return;
  const problem = `is taken by the peer at ${holder.status!.addresses[0] ?? holder.name}`;
  const hint = `pass peers=${planned + 1} to add a peer to this run, or another name to start a different run`;
  throw configError(`shard ${shard}`, problem, hint);
}
