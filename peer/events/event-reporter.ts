import type { Status } from '../../protocols/status/messages.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import type { Clock } from '../../src/support/clock.ts';
import type { PeerEvent } from './events.ts';

interface Member {
  readonly name: PeerName;
  readonly status: Status | null;
}

type MemberChange = Extract<PeerEvent, { type: 'member' }>['state'];

type EventBody<E> = E extends unknown ? Omit<E, 'atMs' | 'peer'> : never;

/** Invalid messages of one peer that are told one by one; the rest is counted. A broken peer must not fill the disk. */
const TOLD_PER_PEER = 5;
/** Peers of which such a count is kept. */
const MAX_COUNTED_PEERS = 4096;

const MAX_DISCARD_WARNINGS = 3;

/** Shards that are named at a time. */
export const MAX_TOLD_SHARDS = 16;

/** What an operator knows a peer by. */
type AboutPeer = Pick<Extract<PeerEvent, { type: 'member' }>, 'member' | 'shard' | 'address'>;

function aboutOf({ name, status }: Member): AboutPeer {
  return { member: name, shard: status?.shard ?? null, address: status?.addresses[0] ?? null };
}

/** A peer by its shard and address, which its operator knows, before its name. */
export function describePeer({ member, shard, address }: AboutPeer): string {
  const place = address ?? member;
  return shard === null ? `peer ${place}` : `shard ${shard} at ${place}`;
}

/** Tells a peer's surroundings what happens in it, and counts what it drops. */
export class EventReporter {
  readonly #clock: Clock;
  readonly #self: PeerName;
  readonly #emit: (event: PeerEvent) => void;
  invalidMessages = 0;
  #discardedRounds = 0;
  readonly #told = new Map<PeerName, number>();

  constructor(clock: Clock, init: { self: PeerName; emit: (event: PeerEvent) => void }) {
    this.#clock = clock;
    this.#self = init.self;
    this.#emit = init.emit;
  }

  say(body: EventBody<PeerEvent>): void {
    this.#emit({ atMs: this.#clock.nowMs(), peer: this.#self, ...body } as PeerEvent);
  }

  warn(code: string, message: string): void {
    this.say({ type: 'warning', code, message });
  }

  /** Another peer has come, fallen silent, come back or left. */
  member(member: Member, state: MemberChange): void {
    this.say({ type: 'member', state, ...aboutOf(member) });
  }

  /** Another peer keeps this one waiting. */
  late(member: Member, problem: string): void {
    this.warn('PEER_LATE', `${describePeer(aboutOf(member))} ${problem}`);
  }

  /** Another peer learns from this one's shard, though others are nobody's. */
  rival(member: Member, free: readonly number[]): void {
    const without = `nobody learns from shard ${free.slice(0, MAX_TOLD_SHARDS).join(', ')}`;
    const hint = 'give every peer a --shard of its own, or none';
    this.warn(
      'SHARD_TAKEN',
      `${describePeer(aboutOf(member))} has the same shard as this peer, and ${without}: ${hint}`,
    );
  }

  /** Another peer has read other data than this one. */
  otherData(member: Member): void {
    const hint = 'give all peers the same files with --data, or none to have them downloaded';
    this.warn('DATA_DIFFERS', `${describePeer(aboutOf(member))} holds other data than this peer: ${hint}`);
  }

  /** Another peer is there, and this one cannot dial it. */
  outOfReach(member: Member): void {
    this.warn(
      'PEER_UNREACHABLE',
      `cannot reach ${describePeer(aboutOf(member))}: its updates come through others; see whether a firewall is between`,
    );
  }

  /** A round diverged and was not published. Only the first few are reported. */
  discarded(problem: string): void {
    if (this.#discardedRounds++ >= MAX_DISCARD_WARNINGS) return;
    this.warn('UPDATE_DISCARDED', `discarded the steps of a round instead of publishing them: ${problem}`);
  }

  /** What was applied is not what its origin published. */
  drifted(drifts: readonly { origin: string; sequence: number }[]): void {
    for (const { origin, sequence } of drifts) {
      this.warn('REPLICA_DRIFTED', `what was applied of ${origin} up to ${sequence} is not what it published`);
    }
  }

  /** A message broke its format or its protocol and was dropped. */
  readonly invalid = (from: PeerName, problem: string): void => {
    this.invalidMessages++;
    const told = this.#told.get(from) ?? (this.#told.size < MAX_COUNTED_PEERS ? 0 : TOLD_PER_PEER);
    if (told >= TOLD_PER_PEER) return;
    this.#told.set(from, told + 1);
    this.warn('MESSAGE_INVALID', `dropped a message of ${from}: ${problem}`);
  };
}
