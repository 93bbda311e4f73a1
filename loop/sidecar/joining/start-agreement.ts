import { lostSwarmError, lostTrainers } from '../../../peer/catch-up/lost-swarm.ts';
import type { SwarmNode } from '../../../peer/engine/swarm-node.ts';
import { startupTimeoutMs } from '../../../peer/membership/bootstrap.ts';
import { byCapacity, type Member } from '../../../peer/membership/member.ts';
import type { NetworkAndClock } from '../../../protocols/network.ts';
import type { Description, Launch, RegionName } from '../../../protocols/tensors/messages.ts';
import type { PeerName } from '../../../src/sum/origin.ts';
import { configError, isFailure, type MurmurError, stateError } from '../../../src/support/errors.ts';
import type { CreateSpool } from '../../../src/support/spool.ts';
import { sleep } from '../../../src/system/clock.ts';
import { requireSameConstants } from './same-start.ts';
import { remoteHolder, type SharedTensors } from './shared-tensors.ts';
import { isCommitted, losesOnlyCopy, precedenceAmong } from './start-precedence.ts';

const RETRY_MS = 200;
const MAX_TRIES = 50;

export interface AgreementComponents extends NetworkAndClock {
  readonly node: SwarmNode;
  readonly createSpool: CreateSpool;
  readonly tensors: SharedTensors;
}

/**
 * Makes this peer adopt the initial weights of the swarm. They are those of a peer that is already training, or else of
 * one that resumed from its state folder, or else of the loop with the latest checkpoint of its own, or else of the
 * lowest shard, as in DDP. A compressed replica yields to denser weights. Throws STATE_UNUSABLE if this peer's state
 * folder began from other weights, JOIN_FAILED if all peers that had the weights are gone, and CONFIG_INVALID if its
 * model or script does not fit the swarm's.
 *
 * @param statePlace The path of this peer's state, for use in messages.
 * @param listed See `discoverMembers`.
 * @returns The shard whose weights were adopted, or null if this peer has kept its own.
 */
export async function agreeOnStart(
  components: AgreementComponents,
  launch: Launch,
  statePlace: string,
  listed: readonly PeerName[],
  { isLate, hasPrunedStart }: Record<'isLate' | 'hasPrunedStart', () => boolean>,
): Promise<number | null> {
  const { node, network, clock, tensors } = components;
  const shard = node.shard.number;
  let source: number | null = null;
  const deadlineMs = clock.nowMs() + startupTimeoutMs(1);
  for (let tries = 1; ; tries++) {
    try {
      if (tensors.precedence !== 'restored') await awaitConnection(components, listed, deadlineMs);
      const connected = node.members
        .live()
        .filter(({ name }) => network.connected.has(name))
        .sort(byCapacity);
      const holders = await Promise.all(connected.map(({ name }) => remoteHolder(components, name)));
      const self = { name: network.self, shard, precedence: tensors.precedence, launch, replica: tensors.replica };
      const byPrecedence = precedenceAmong([self, ...holders]);
      const [leader] = holders.filter(({ regions }) => regions.start.digest !== null).sort(byPrecedence);
      const [lost] = lostTrainers(node.members);
      const hasStart = [self, ...holders].some(isCommitted);
      if (lost !== undefined && !hasStart) throw lostSwarmError(lost);
      if (leader === undefined || byPrecedence(self, leader) < 0) {
        // A model that has been trained needs the statistics that it was trained with.
        if (tensors.hasStatistics && !hasStart && launch.step === 0) await tensors.poolStatistics(holders);
        break;
      }
      // The leader has yet to read this peer's statistics.
      if (tensors.hasStatistics && !isCommitted(leader) && clock.nowMs() < deadlineMs) {
        await sleep(clock, RETRY_MS);
        continue;
      }
      // Without a connection to every peer, the best neighbor may itself be about to adopt other weights.
      const seesAll = connected.length === node.members.live().length;
      if (leader.precedence !== 'settled' && !seesAll && tries < MAX_TRIES) {
        await sleep(clock, RETRY_MS);
        continue;
      }
      if (tensors.precedence === 'restored' && leader.regions.start.digest !== tensors.regions.start!.digest) {
        const problem = 'belongs to a run that began from other initial weights than this swarm';
        throw stateError(statePlace, problem, 'use an empty state folder to join as a new peer');
      }
      requireSameScript(launch, leader.launch);
      if (leader.regions.start.digest !== tensors.regions.start!.digest) source = leader.shard;
      tensors.differing = await tensors.adoptStart(holders.find((holder) => holdsSame(holder, leader))!, 'the swarm');
      // A model that is sparse by design is sparse on the other peers too.
      if (!isLate() && losesOnlyCopy(self, leader, holders) && !hasPrunedStart()) throw prunedStartError();
      requireSameConstants(tensors.differing, 'the swarm', Math.max(launch.step, leader.launch?.step ?? 0));
      break;
    } catch (error) {
      // The leader may have left or changed its weights, so ask again.
      if (
        !isFailure(error) ||
        ['STATE_UNUSABLE', 'JOIN_FAILED', 'CONFIG_INVALID'].includes(error.code) ||
        tries >= MAX_TRIES
      )
        throw error;
      await sleep(clock, RETRY_MS);
    }
  }
  tensors.precedence = 'settled';
  return source;
}

/**
 * Waits while this peer can reach none of the peers that it knows of. If it went on with its own initial weights, its updates
 * would ruin their model once the connection returns.
 */
async function awaitConnection(
  { node, network, clock }: AgreementComponents,
  listed: readonly PeerName[],
  untilMs: number,
): Promise<void> {
  const { members } = node;
  // Even if the only peer that this one has met has crashed, others may be training, and will dial this one.
  const mayReturn = ({ status }: Member) => status?.state !== 'left';
  // Its only neighbor may have left before this peer could meet the others.
  const isUnmet = (name: PeerName) => members.get(name) === undefined;
  const isCutOff = () =>
    ([...members.all()].some(mayReturn) || listed.some(isUnmet)) &&
    members.everyLive(({ name }) => !network.connected.has(name));
  while (clock.nowMs() < untilMs && isCutOff()) await sleep(clock, RETRY_MS);
}

/** Any peer that has settled on the leader's tensors can serve them, so a joiner takes the one with the fastest uplink. */
function holdsSame(holder: Description, leader: Description): boolean {
  const isSame = (region: RegionName) => holder.regions[region].digest === leader.regions[region].digest;
  return holder === leader || (holder.precedence === 'settled' && isSame('start') && isSame('constants'));
}

/** Peers may run different scripts. Without a name, though, nothing else distinguishes two experiments. */
function requireSameScript(ours: Launch, theirs: Launch | undefined): void {
  if (ours.name !== null || theirs === undefined || ours.script === theirs.script) return;
  const problem = `this peer runs ${JSON.stringify(ours.script)}, but the swarm runs ${JSON.stringify(theirs.script)}`;
  const hint = 'give each run a name, which also lets the peers of one run use different scripts';
  throw configError('name', problem, hint);
}

function prunedStartError(): MurmurError {
  const problem = 'its weights are already pruned, and would replace the denser weights of a less compressed peer';
  const hint = 'resume from the state folder or a dense checkpoint, or load the same weights on all peers';
  return configError('model', problem, hint);
}
