import type { Status } from '../../protocols/status/messages.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import type { MurmurError } from '../../src/support/errors.ts';
import type { WarningCode } from '../../src/support/warnings.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { PeerEvent } from './events.ts';
import { TransferMeter } from './transfer-meter.ts';

interface Member {
  readonly name: PeerName;
  readonly status: Status | null;
}

type MemberChange = Extract<PeerEvent, { type: 'member' }>['state'];

/** Identifies a transfer. `member` is null for one to all peers. */
export interface Transfer extends Pick<Extract<PeerEvent, { type: 'transfer' }>, 'direction' | 'content'> {
  readonly member: Member | null;
}

type EventBody<E> = E extends unknown ? Omit<E, 'atMs' | 'peer'> : never;

/** The maximum number of warnings about invalid messages per peer, so that a broken peer cannot fill the disk. */
const MAX_WARNINGS_PER_PEER = 5;
/** The maximum number of peers whose warnings are tracked. */
const MAX_COUNTED_PEERS = 4096;

const MAX_DISCARD_WARNINGS = 3;

/** The maximum number of shards that one message lists. */
export const MAX_LISTED_SHARDS = 16;

/** The fields that identify a peer to an operator. */
type AboutPeer = Pick<Extract<PeerEvent, { type: 'member' }>, 'member' | 'shard' | 'address'>;

function aboutOf({ name, status }: Member): AboutPeer {
  return { member: name, shard: status?.shard ?? null, address: status?.addresses[0] ?? null };
}

/** Describes a peer by its shard and address, which an operator recognizes. Uses its name if it has no address. */
export function describePeer({ member, shard, address }: AboutPeer): string {
  const place = address ?? member;
  return shard === null ? `peer ${place}` : `shard ${shard} at ${place}`;
}

export function describeMember(member: Member): string {
  return describePeer(aboutOf(member));
}

/** Emits a peer's events and warnings, and counts invalid messages. */
export class EventReporter {
  readonly #clock: Clock;
  readonly #self: PeerName;
  readonly #emit: (event: PeerEvent) => void;
  invalidMessages = 0;
  #discardedRounds = 0;
  readonly #warningCounts = new Map<PeerName, number>();
  readonly #transfers = new TransferMeter();

  constructor(clock: Clock, init: { self: PeerName; emit: (event: PeerEvent) => void }) {
    this.#clock = clock;
    this.#self = init.self;
    this.#emit = init.emit;
  }

  emit(body: EventBody<PeerEvent>): void {
    this.#emit({ atMs: this.#clock.nowMs(), peer: this.#self, ...body } as PeerEvent);
  }

  warn(code: WarningCode, message: string): void {
    this.emit({ type: 'warning', code, message });
  }

  /** Reports a failure that the peer survives. The warning has the failure's error code. */
  warnOfFailure(error: MurmurError, context?: string): void {
    this.emit({ type: 'warning', code: error.code, message: context ? `${context}: ${error.message}` : error.message });
  }

  /** Reports that another peer has joined, gone silent, come back or left. */
  member(member: Member, state: MemberChange): void {
    this.emit({ type: 'member', state, ...aboutOf(member) });
  }

  /** Call whenever a transfer has made progress. Only long ones are reported, and only every few seconds. */
  transferred({ direction, content, member }: Transfer, bytes: number, totalBytes: number): void {
    const key = `${direction} ${content} ${member?.name}`;
    const secondsLeft = this.#transfers.record(key, bytes, totalBytes, this.#clock.nowMs());
    if (secondsLeft === null) return;
    const other = { member: member?.name ?? null, shard: member?.status?.shard ?? null };
    this.emit({ type: 'transfer', direction, content, ...other, bytes, totalBytes, secondsLeft });
  }

  /** Warns that another peer is holding up this one. */
  late(member: Member, problem: string): void {
    this.warn('PEER_LATE', `${describeMember(member)} ${problem}`);
  }

  /** Warns that another peer's steps are `ratio` times as large as this peer's. */
  largerSteps(member: Member, ratio: number): void {
    const problem = `${describeMember(member)} takes steps about ${Math.round(ratio)} times as large as this peer's`;
    this.warn('STEP_SIZE_DIFFERS', `${problem}; use the same learning rate and schedule on every peer`);
  }

  /** Warns that another peer is alive but cannot be dialed. */
  unreachable(member: Member): void {
    const problem = `cannot reach ${describeMember(member)}, so other peers will relay its updates`;
    this.warn('PEER_UNREACHABLE', `${problem}; check for a firewall between the two machines, or pass --relay`);
  }

  /** Warns that a round diverged and was not published. Only the first few such rounds are reported. */
  discarded(shard: number, problem: string): void {
    if (this.#discardedRounds++ >= MAX_DISCARD_WARNINGS) return;
    this.warn(
      'UPDATE_DISCARDED',
      `shard ${shard} discarded the steps of a round instead of publishing them: ${problem}`,
    );
  }

  /** Warns about updates whose fingerprint differs from the one that their publisher sent. */
  drifted(drifts: readonly { origin: string; sequence: number }[]): void {
    for (const { origin, sequence } of drifts) {
      this.warn(
        'REPLICA_DRIFTED',
        `fingerprint mismatch: the first ${sequence} updates applied from ${origin} differ from those it published`,
      );
    }
  }

  /** Counts and reports a message that was dropped because it was malformed or violated its protocol. */
  readonly invalid = (from: PeerName, problem: string): void => {
    this.invalidMessages++;
    const count =
      this.#warningCounts.get(from) ?? (this.#warningCounts.size < MAX_COUNTED_PEERS ? 0 : MAX_WARNINGS_PER_PEER);
    if (count >= MAX_WARNINGS_PER_PEER) return;
    this.#warningCounts.set(from, count + 1);
    this.warn('MESSAGE_INVALID', `dropped an invalid message from ${from}: ${problem}`);
  };
}
