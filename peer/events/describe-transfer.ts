import { formatBytes, formatSeconds } from '../../src/support/format.ts';
import type { PeerEvent } from './events.ts';

type TransferEvent = Extract<PeerEvent, { type: 'transfer' }>;

const CONTENTS: Record<TransferEvent['content'], string> = {
  start: 'the initial weights',
  constants: 'the frozen tensors',
  buffers: 'the final buffers',
  snapshot: 'a snapshot of the current weights',
  residual: "the rest of this peer's training",
};

/** Returns a line such as "downloading the initial weights from shard 0: 1 MB of 36 MB, about 1 min 10 s left". */
export function describeTransfer(event: TransferEvent): string {
  const { direction, content, member, shard, bytes, totalBytes, secondsLeft } = event;
  const other = member === null ? 'the other peers' : shard === null ? `peer ${member}` : `shard ${shard}`;
  const subject = `${CONTENTS[content]} ${direction === 'download' ? 'from' : 'to'} ${other}`;
  if (bytes >= totalBytes) return `${direction}ed ${subject}: ${formatBytes(bytes)}`;
  const left = `about ${formatSeconds(secondsLeft)} left`;
  return `${direction}ing ${subject}: ${formatBytes(bytes)} of ${formatBytes(totalBytes)}, ${left}`;
}
