/** The messages of each operation, as Gloo sends them. */
import type { Operation } from './trace.ts';

/** Gloo's ring splits a tensor into segments of at most this size, and into at least two per rank. */
const MAX_SEGMENT_BYTES = 2 ** 20;
/** It keeps this many segments in flight. */
const WINDOW = 2;

/** One rank's view of its group during one operation. A send and a receive with the same label belong together. */
export interface Members {
  readonly rank: number;
  readonly size: number;
  send(to: number, label: string, bytes: number): Promise<void>;
  receive(from: number, label: string): Promise<void>;
}

/** Resolves when this rank's part of an operation is complete. */
export async function perform(members: Members, operation: Operation): Promise<unknown> {
  const { rank, size } = members;
  const others = Array.from({ length: size - 1 }, (_, offset) => (rank + offset + 1) % size);
  switch (operation.name) {
    // Gloo computes a reduce-scatter as a whole all-reduce.
    case 'all_reduce':
    case 'reduce_scatter':
      await passAround(members, 'scatter', operation.bytes);
      return passAround(members, 'gather', operation.bytes);
    case 'all_gather':
      return passAround(members, '', size * operation.bytes, WINDOW);
    case 'reduce':
      await passAround(members, 'scatter', operation.bytes);
      return gather(members, others, operation.root, Math.ceil(operation.bytes / size));
    case 'gather':
      return gather(members, others, operation.root, operation.bytes);
    case 'scatter':
      return rank === operation.root
        ? Promise.all(others.map((other) => members.send(other, '', operation.bytes)))
        : members.receive(operation.root, '');
    case 'broadcast':
      return broadcast(members, operation.root, operation.bytes);
    case 'all_to_all':
      return Promise.all(
        others.flatMap((other) => [members.receive(other, ''), members.send(other, '', operation.parts[other]!)]),
      );
    case 'barrier':
      return barrier(members);
    case 'send':
      return members.send(operation.peer, '', operation.bytes);
    case 'recv':
      return members.receive(operation.peer, '');
  }
}

/** Sends all but one of the `size` parts of a tensor to the next rank of the ring. */
async function passAround(
  members: Members,
  label: string,
  bytes: number,
  segments = Math.max(WINDOW, Math.ceil(bytes / members.size / MAX_SEGMENT_BYTES)),
): Promise<void> {
  const { rank, size } = members;
  const segmentBytes = Math.ceil(bytes / size / segments);
  const inFlight: Promise<unknown>[] = [];
  for (let index = 0; index < (size - 1) * segments; index++) {
    if (inFlight.length === WINDOW) await inFlight.shift();
    const received = members.receive((rank + size - 1) % size, `${label} ${index}`);
    inFlight.push(Promise.all([received, members.send((rank + 1) % size, `${label} ${index}`, segmentBytes)]));
  }
  await Promise.all(inFlight);
}

function gather(members: Members, others: readonly number[], root: number, bytes: number): Promise<unknown> {
  return members.rank === root
    ? Promise.all(others.map((other) => members.receive(other, '')))
    : members.send(root, '', bytes);
}

/** The number of ranks that have the tensor doubles in each round. */
async function broadcast(members: Members, root: number, bytes: number): Promise<unknown> {
  const { rank, size } = members;
  const position = (rank + size - root) % size;
  const sends: Promise<void>[] = [];
  for (let holders = 1; holders < size; holders *= 2) {
    if (position < holders && position + holders < size) sends.push(members.send((rank + holders) % size, '', bytes));
    if (position >= holders && position < 2 * holders) await members.receive((rank + size - holders) % size, '');
  }
  return Promise.all(sends);
}

async function barrier(members: Members): Promise<void> {
  const { rank, size } = members;
  for (let distance = 1; distance < size; distance *= 2) {
    const received = members.receive((rank + size - distance) % size, `${distance}`);
    await Promise.all([received, members.send((rank + distance) % size, `${distance}`, 0)]);
  }
}
