import { createHash } from 'node:crypto';
import { createWriteStream } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import type { Network } from '../../protocols/network.ts';
import { fetchRunFile } from '../../protocols/run-files/run-files.ts';
import { type VisitInit, visitSwarm } from '../../runner/keys/visit-swarm.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { configError, MurmurError } from '../../src/support/errors.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import type { Manifest } from '../manifest.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import { acceptedDigests } from '../upgrade-manifest.ts';
import { type DataChoices, withChosenData } from './local-data.ts';
import { MAX_MANIFEST_BYTES, parseManifest } from './manifest-file.ts';

/** What a model file may hold besides four bytes per parameter, such as its topology and tokenizer. */
const MAX_METADATA_BYTES = 2 ** 26;

export interface FetchRunInit extends VisitInit {
  readonly digest: string;
  readonly choices: DataChoices;
  /** Where to save the initial weights, if the run has any. */
  readonly startFile: string;
}

/**
 * Fetches a run's manifest and initial weights from one of its peers, and checks them against the digest. Returns the
 * manifest with this machine's paths. Throws JOIN_FAILED, MESSAGE_INVALID or CONFIG_INVALID.
 */
export function fetchRun(init: FetchRunInit): Promise<Manifest> {
  const { digest, choices, startFile } = init;
  const ofOtherRuns = new Set<PeerName>();
  return visitSwarm(init, async (network, source) => {
    const pieces = fetchRunFile(
      { network, clock: systemClock },
      { source, file: 'manifest', maxBytes: MAX_MANIFEST_BYTES },
    );
    const fetched = parseManifest(`the manifest from peer ${source}`, (await buffer(pieces)).toString());
    if (!acceptedDigests(fetched).includes(digest)) {
      // A peer is asked twice, so that others have had time to connect.
      const areAllAsked = [source, ...network.connected].every((peer) => ofOtherRuns.has(peer));
      ofOtherRuns.add(source);
      throw otherRun(source, areAllAsked);
    }
    const data = await withChosenData(fetched.data, choices);
    const start = fetched.start && { ...fetched.start, path: startFile };
    const manifest = { ...fetched, data, start, backend: null };
    await fetchStart(network, source, manifest);
    return manifest;
  });
}

async function fetchStart(network: Network, source: PeerName, { start, model }: Manifest): Promise<void> {
  if (start === null) return;
  const maxBytes = Float32Array.BYTES_PER_ELEMENT * modelSpecOf(model.topology).layout.size + MAX_METADATA_BYTES;
  const hash = createHash('sha256');
  const hashed = async function* () {
    for await (const piece of fetchRunFile({ network, clock: systemClock }, { source, file: 'start', maxBytes })) {
      hash.update(piece);
      yield piece;
    }
  };
  await pipeline(hashed, createWriteStream(start.path));
  if (hash.digest('hex') === start.sha256) return;
  const problem = `the initial weights from peer ${source} do not match the checksum in the manifest`;
  throw new MurmurError({ code: 'MESSAGE_INVALID', message: 'run file', field: 'start', problem });
}

/** Several runs may share a key and a relay, so this error is permanent only if there is no other peer to ask. */
function otherRun(peer: PeerName, areAllAsked: boolean): MurmurError {
  const problem = `peer ${peer} runs another manifest than the one that the invitation is for`;
  const hint = 'ask for a new invitation';
  return areAllAsked
    ? configError('invitation', problem, hint)
    : new MurmurError({ code: 'STREAM_CLOSED', peer, problem });
}
