import type { PeerEvent } from '../../peer/events/events.ts';
import type { PeerName } from '../../src/sum/origin.ts';

/** Peers 0 to `peers - 1`, in turn to each of at most `processes` processes. */
export function dealOut(peers: number, processes: number): number[][] {
  const hosted = Array.from({ length: Math.min(peers, processes) }, (): number[] => []);
  for (let index = 0; index < peers; index++) hosted[index % hosted.length]!.push(index);
  return hosted;
}

/** Which of a process's peers an event is of: each tells its shard first. Undefined for what is none of theirs. */
export function indexByShard(indices: readonly number[]): (event: PeerEvent) => number | undefined {
  const byName = new Map<PeerName, number>();
  return (event) => {
    if (event.type === 'listening' && event.shard !== null && indices.includes(event.shard)) {
      byName.set(event.peer, event.shard);
    }
    return byName.get(event.peer);
  };
}
