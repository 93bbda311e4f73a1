import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { lastCheckpointError } from '../../peer/checkpoint/checkpoint-store.ts';
import { StateFolder } from '../../peer/checkpoint/state-folder.ts';
import type { PeerEvent } from '../../peer/events/events.ts';
import { OwnShard } from '../../peer/membership/shard-assignment.ts';
import { fetchDescription } from '../../protocols/tensors/tensor-fetch.ts';
import { LAN } from '../../protocols/transports/libp2p/host-port.ts';
import { identityKey } from '../../protocols/transports/libp2p/identity-key.ts';
import { createLibp2pNetwork } from '../../protocols/transports/libp2p/network.ts';
import { drawSharedKey } from '../../protocols/transports/libp2p/shared-key.ts';
import { allowedPeers } from '../../runner/keys/allowed-peers.ts';
import { INVITATION_VARIABLE, type Invitation, readInvitation } from '../../runner/keys/invitation.ts';
import { unlessKeysDiffer } from '../../runner/keys/key-watch.ts';
import { readGivenKey, readRunKey } from '../../runner/keys/run-key.ts';
import { type VisitInit, visitSwarm } from '../../runner/keys/visit-swarm.ts';
import { claimJobPort } from '../../runner/local/job-placement.ts';
import { manifestDigest } from '../../src/config/run-identity.ts';
import { Identity } from '../../src/sum/identity.ts';
import type { Warn } from '../../src/support/warnings.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { FileSpool } from '../../src/system/file-spool.ts';
import { privateDisk } from '../../src/system/private-files.ts';
import { memoryOfProcess } from '../../src/system/process-memory.ts';
import { arePeersStarting, isRestarted, isRetry } from '../../src/system/supervision.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import type { ModelLayout } from '../sidecar/model-layout.ts';
import { Sidecar } from '../sidecar/sidecar.ts';
import { expandHome, variableIn } from './environment.ts';
import type { LoopLog } from './loop-log.ts';
import {
  compressionOf,
  criterionOf,
  type ResolvedOptions,
  RUN_PLACEHOLDER,
  resolveLoopOptions,
  warningsAboutVariables,
} from './loop-options.ts';
import type { RequestOf } from './messages.ts';
import { ownLoopSinks } from './own-loop-sinks.ts';
import type { OpenedSidecar } from './session.ts';
import { startSidecarPool } from './sidecar-pool.ts';
import { sidecarSettingsOf } from './sidecar-settings.ts';

/** The sidecar of a loop that was just killed holds the state folder until it has left the swarm. */
const LOCK_WAIT_MS = 10_000;

/** Creates a sidecar on the real network, clock and disk. Throws CONFIG_INVALID, STATE_UNUSABLE or JOIN_FAILED. */
export async function openSidecar(
  request: RequestOf<'open'>,
  model: ModelLayout,
  log: LoopLog,
  yieldToIo: () => Promise<void>,
): Promise<OpenedSidecar> {
  for (const warning of warningsAboutVariables(process.env)) log.warn(warning);
  const { inGroup, options: given } = request;
  // Invalid options are refused before the swarm is asked for its size.
  compressionOf(model, given);
  criterionOf(given);
  const invite = given.invite ?? variableIn(process.env, INVITATION_VARIABLE);
  const invitation = invite ? await readInvitation(expandHome(invite), 'invite') : null;
  const resolved = resolveLoopOptions(given, process.env, inGroup, invitation);
  const options = { ...resolved, ...(await claimJobPort(resolved)) };
  const folderOf = (run: number) =>
    resolved.state?.replaceAll(RUN_PLACEHOLDER, String(run + (request.finishedRuns ?? 0)));
  options.state = folderOf(1);
  const hasLaterRun = request.hasLaterRun || (folderOf(2) !== options.state && existsSync(folderOf(2)!));
  const sharedKey = await keyOf(options, invitation);
  const allowed = options.allow === undefined ? null : await allowedPeers(options.allow);
  const pool = await startSidecarPool(model.trainable.size, process.env);
  const state = options.state === undefined ? null : await StateFolder.open(nodeDisk, options.state, LOCK_WAIT_MS);
  try {
    await state?.requireSpace(model.trainable.size);
    const privateKey = (await state?.key(identityKey)) ?? identityKey.read(await identityKey.draw());
    const lan = options.join.includes(LAN) ? (options.name ?? '') : null;
    const access = { privateKey, sharedKey, allowed, relays: options.relay, lan };
    const peers = options.peers ?? (await peersOfSwarm({ ...access, join: options.join, notify: log.warn }));
    const settings = sidecarSettingsOf({ ...request, options }, model, peers);
    const { run, config } = settings;
    const eventsFile = options.events ?? (options.state === undefined ? null : join(options.state, 'events.jsonl'));
    const digest = manifestDigest(config.manifest);
    const sinks = await ownLoopSinks({ run, digest, eventsFile, metrics: options.metrics });
    let isSaved = true;
    const emit = (event: PeerEvent) => {
      if (event.type === 'checkpointed') isSaved = true;
      if (event.type === 'warning' && event.code === 'STATE_UNUSABLE') isSaved = false;
      sinks.event(event);
      log.event(event);
    };
    const warn: Warn = (code, message) =>
      emit({ atMs: systemClock.nowMs(), peer: network.self, type: 'warning', code, message });
    const network = await createLibp2pNetwork({
      ...access,
      listen: options.listen,
      announce: options.announce,
      budget: options.budget ?? null,
      onWarning: warn,
    });
    const createSpool = () => new FileSpool(tmpdir());
    const shard = new OwnShard(options.shard ?? null);
    const identity = new Identity(network.self, () => randomBytes(8).readBigUInt64BE());
    const streaming = process.env['_MURMUR_PINNED_PLAN'] ? 'pinned' : settings.streaming;
    const sidecar = new Sidecar(
      {
        network,
        clock: systemClock,
        disk: privateDisk(nodeDisk),
        createSpool,
        yieldToIo,
        cpuMs,
        memory: memoryOfProcess,
        pool,
        arePeersStarting,
      },
      {
        ...settings,
        streaming,
        join: options.join,
        job: options.job,
        shard,
        identity,
        emit,
        isRestarted: isRestarted(),
        isReplay: hasLaterRun || isRetry(),
      },
    );
    const close = async () => {
      await sidecar.stop();
      await Promise.all([sinks.end(), state?.close()]);
    };
    const requireSaved = () => {
      if (!isSaved && options.state !== undefined)
        throw lastCheckpointError(options.state, 'free up disk space there, or choose another state folder');
    };
    const joinSwarm = () => unlessKeysDiffer(network, [...options.join, ...options.relay], warn, sidecar.join());
    return {
      sidecar,
      requireSaved,
      options,
      eventsFile,
      peers,
      shard,
      addresses: () => network.addresses,
      createSpool,
      join: joinSwarm,
      close,
    };
  } catch (error) {
    await state?.close();
    throw error;
  }
}

async function keyOf({ key, isAlone }: ResolvedOptions, invitation: Invitation | null): Promise<Uint8Array> {
  if (invitation !== null && key === undefined) return invitation.key;
  return isAlone ? ((await readGivenKey(key)) ?? drawSharedKey()) : readRunKey(key);
}

function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

/** Asks any peer of the swarm how many peers the run has. Throws JOIN_FAILED. */
function peersOfSwarm(init: VisitInit): Promise<number> {
  return visitSwarm(
    init,
    async (network, peer) => (await fetchDescription({ network, clock: systemClock }, peer)).peers,
  );
}
