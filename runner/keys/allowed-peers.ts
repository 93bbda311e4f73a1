import { peerIdFromString } from '@libp2p/peer-id';
import type { PeerName } from '../../src/sum/origin.ts';
import { decodeText } from '../../src/support/decode-text.ts';
import { configError, isFailure, type MurmurError } from '../../src/support/errors.ts';
import { tryOrNull } from '../../src/support/try-or-null.ts';
import { nodeDisk } from '../../src/system/disk.ts';

/** A peer ID takes 53 bytes, and there are at most 4,096 peers. */
const MAX_FILE_BYTES = 2 ** 20;

/**
 * Reads an allowlist with one peer ID per line, either alone or at the end of a multiaddress. Throws CONFIG_INVALID.
 */
export async function allowedPeers(file: string): Promise<ReadonlySet<PeerName>> {
  const content = await nodeDisk.read(file, MAX_FILE_BYTES).catch((error: unknown) => {
    throw isFailure(error) ? unusable(`${file} cannot be read, or is too large`) : error;
  });
  if (content === null) throw unusable(`${file} does not exist`);
  const lines = (decodeText(content) ?? '').split(/\r\n|\r|\n/).map((line) => line.replace(/#.*/, '').trim());
  const names = lines.flatMap((line, index) => {
    if (line === '') return [];
    const name = line.split('/').at(-1)!;
    const id = tryOrNull(() => peerIdFromString(name));
    if (id === null) throw unusable(`line ${index + 1} of ${file} is not a peer ID`);
    return id.toString();
  });
  if (names.length === 0) throw unusable(`${file} lists no peers`);
  return new Set(names);
}

function unusable(problem: string): MurmurError {
  const hint = 'list one peer ID (12D3KooW...) per line, as each peer prints it at startup';
  return configError('--allow', problem, hint);
}
