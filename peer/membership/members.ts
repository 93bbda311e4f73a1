import { statusMaxIntervalMs } from '../../protocols/status/constants.ts';
import type { Status } from '../../protocols/status/messages.ts';
import { ringPosition } from '../../protocols/updates/scope.ts';
import { MAX_PEERS } from '../../src/config/swarm-config.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { Notifier } from '../../src/support/notifier.ts';
import { setNewest } from '../../src/support/set-newest.ts';
import type { Clock } from '../../src/system/clock.ts';
import { FailureDetector, MAX_CHECK_GAP_MS, STALLED_AFTER_MS } from './failure-detector.ts';
import { contributes, isCurrentStatus, type Member, type MemberChange, pastWith } from './member.ts';

/** Maximum number of members, including departed ones, whose samples still count toward the total. */
export const MAX_MEMBERS = MAX_PEERS;

/** How far the list of lost peers rotates on each call to `lost`. It is below the limit on concurrent dials. */
const LOST_ROTATION = 16;

/**
 * Maximum number of live members admitted without a handshake in the direct topology. An attacker can invent names, and
 * each one costs a feed. The direct topology is meant for about 16 peers, so the limit rarely affects real ones.
 */
const MAX_UNMET = 16;

const NO_PAST: readonly Status[] = [];

/**
 * The membership table: the other peers in the run, their progress, and failure detection for each of them. It does no
 * I/O; callers report network events to it.
 */
export class Members {
  readonly #clock: Clock;
  readonly #startMs: number;
  readonly #members = new Map<PeerName, Member>();
  /**
   * The latest status message of each peer that has not completed the handshake, without its large version vector. Anyone
   * can invent names, so these peers are not members yet.
   */
  readonly #unmetPeers = new Map<PeerName, { readonly status: Status; readonly receivedAtMs: number }>();
  #timesLost = 0;
  /** Time of the last failure check, or null before the first. */
  #lastCheckMs: number | null = null;
  readonly #byGossip: boolean;
  /** Incremented whenever the set of live peers changes. */
  generation = 0;
  /** Time of the last change to the set of live peers. */
  changedMs = 0;
  /** Incremented for every accepted status message. */
  statuses = 0;
  /** A lower bound on the last message time of every live peer. It lets most failure checks skip the full scan. */
  #oldestMessageMs = 0;
  /** Counts of live members, in total and by state. They are read on every message, so they are kept incrementally. */
  #live = 0;
  #contributing = 0;
  #training = 0;
  readonly #onChange: (member: Member, change: MemberChange) => void;
  /** Notified on every status message and every change to the set of live peers. */
  readonly changes = new Notifier();

  /**
   * @param byGossip true for the gossip topology, in which a status message is enough to become a member and a lost
   * connection is not a failure. Anyone who can publish on the run's topic can then invent up to `MAX_MEMBERS` members.
   */
  constructor(clock: Clock, onChange: (member: Member, change: MemberChange) => void, byGossip = false) {
    this.#clock = clock;
    this.#startMs = clock.nowMs();
    this.#byGossip = byGossip;
    this.#onChange = (member, change) => {
      this.generation++;
      this.changedMs = clock.nowMs();
      onChange(member, change);
    };
  }

  all(): MapIterator<Member> {
    return this.#members.values();
  }

  get(name: PeerName): Member | undefined {
    return this.#members.get(name);
  }

  isLive(name: PeerName): boolean {
    return this.#members.get(name)?.live ?? false;
  }

  /** Returns whether a peer is live, and has sent something recently. One that has not is probably paused. */
  isActive(name: PeerName): boolean {
    const member = this.#members.get(name);
    return member?.live === true && member.failureDetector.isActive(this.#ageMs);
  }

  /** Returns whether rounds should wait for a peer: it is active, and in an awaited state. */
  isAwaited(name: PeerName): boolean {
    return this.isActive(name) && contributes(this.#members.get(name)!.status);
  }

  live(): Member[] {
    return [...this.all()].filter((member) => member.live);
  }

  liveNames(): PeerName[] {
    return this.live().map(({ name }) => name);
  }

  areAllLive(): boolean {
    return this.#live === this.#members.size;
  }

  /** Returns the live peers that have started training. Peers with no samples yet have nothing to catch up on. */
  trainers(): Member[] {
    if (!this.anyTrains()) return [];
    return this.live().filter(({ status }) => status?.state === 'training' && status.samples > 0);
  }

  /** Returns whether `test` holds for every live member. */
  everyLive(test: (member: Member) => boolean): boolean {
    for (const member of this.all()) if (member.live && !test(member)) return false;
    return true;
  }

  /** Returns the number of peers that currently contribute to the shared sum, including this one. */
  contributing(): number {
    return 1 + this.#contributing;
  }

  /** Returns whether any other live peer is training. */
  anyTrains(): boolean {
    return this.#training > 0;
  }

  /** Admits a connected peer that has completed the handshake. Returns false if the table is full. */
  admit(name: PeerName): boolean {
    if (!this.#members.has(name) && this.#members.size >= MAX_MEMBERS) return false;
    const member = this.#members.get(name) ?? this.#add(name);
    member.met = true;
    // In gossip, a handshake can end after the peer has announced its departure, and no closed connection would undo a
    // revival. A peer that has restarted is revived by its next status.
    if (!this.#byGossip || member.status?.state !== 'left') this.#revive(member);
    const held = this.#unmetPeers.get(name);
    this.#unmetPeers.delete(name);
    if (held !== undefined) this.onStatus(name, held.status);
    this.changes.notify();
    return true;
  }

  /** Call when the last connection to a peer closes. In the direct topology, this marks the peer as failed. */
  disconnected(name: PeerName): void {
    const member = this.#members.get(name);
    if (member?.live && !this.#byGossip) {
      member.failureDetector.recordDisconnect(this.#clock.nowMs());
      this.#suspect(member);
    } else {
      this.changes.notify();
    }
  }

  /** Handles a status message. In the direct topology, one from a non-member is held until the handshake completes. */
  onStatus(name: PeerName, status: Status): void {
    const isWelcome = this.#byGossip && status.state !== 'left' && this.#members.size < MAX_MEMBERS;
    const member = this.#members.get(name) ?? (isWelcome ? this.#add(name) : undefined);
    if (member === undefined) {
      setNewest(this.#unmetPeers, name, { status: { ...status, vector: null }, receivedAtMs: this.#ageMs }, MAX_PEERS);
      return;
    }
    member.failureDetector.recordClockSample(this.#clock.nowMs(), status.sentAtMs);
    const { status: latest } = member;
    if (latest !== null && !isCurrentStatus(status, latest, member.past)) return;
    if (latest !== null && latest.origin !== status.origin) member.past = pastWith(latest, member.past);
    this.#setState(member, member.live && status.state !== 'left', status);
    this.statuses++;
    member.samples = Math.max(member.samples, status.samples);
    member.failureDetector.recordMessage(this.#ageMs);
    if (status.state === 'left') {
      this.#onChange(member, 'left');
    } else if (member.live || member.failureDetector.isSentAfterDisconnect(status.sentAtMs)) {
      this.#revive(member);
    }
    this.changes.notify();
  }

  /** Records that a message arrived directly from a peer. */
  seen(name: PeerName): void {
    this.#members.get(name)?.failureDetector.recordMessage(this.#ageMs);
  }

  /** Runs failure detection, and notifies `changes` if a peer may have stalled. Call periodically. */
  detectFailures(): void {
    this.#discountSuspension();
    const nowMs = this.#ageMs;
    const intervalMs = this.#intervalMs;
    if (!this.#allActiveWithin(intervalMs)) {
      for (const member of this.all()) {
        if (member.live && member.failureDetector.isSilent(nowMs, intervalMs)) this.#suspect(member);
      }
    }
    if (nowMs - this.#oldestMessageMs >= STALLED_AFTER_MS) this.changes.notify();
  }

  /**
   * Returns the peers that disappeared without announcing it, to be redialed in case a network partition has healed.
   * The order rotates between calls, because they cannot all be dialed at once.
   */
  lost(): { readonly name: PeerName; readonly addresses: readonly string[] }[] {
    if (this.areAllLive()) return [];
    const lost = [...this.all()].flatMap(({ name, live, status }) =>
      live || status === null || status.state === 'left' ? [] : [{ name, addresses: status.addresses }],
    );
    const first = lost.length === 0 ? 0 : (LOST_ROTATION * this.#timesLost++) % lost.length;
    return [...lost.slice(first), ...lost.slice(0, first)];
  }

  /** Returns the live peers whose status is overdue. Dialing them detects a failure sooner than the timeout does. */
  overdue(): { readonly name: PeerName; readonly addresses: readonly string[] }[] {
    if (this.#allActiveWithin(this.#intervalMs)) return [];
    const quiet = this.live().filter((member) => this.isOverdue(member));
    quiet.sort((a, b) => a.failureDetector.lastMs - b.failureDetector.lastMs);
    return quiet.map(({ name, status }) => ({ name, addresses: status?.addresses ?? [] }));
  }

  /** Call after a failed dial. In the gossip topology, marks the peer as failed if its status is also overdue. */
  unreachable(name: PeerName): void {
    const member = this.#members.get(name);
    if (this.#byGossip && member?.live && this.isOverdue(member)) this.#suspect(member);
  }

  /** Admits an unreachable peer without a handshake, based on its relayed status. Returns whether it was admitted. */
  admitUnmet(name: PeerName): boolean {
    const held = this.#unmetPeers.get(name);
    if (held === undefined || held.status.state === 'left') return false;
    if (this.#ageMs - held.receivedAtMs > this.#intervalMs || this.#unmetMembers() >= MAX_UNMET) return false;
    this.#add(name);
    this.#unmetPeers.delete(name);
    this.onStatus(name, held.status);
    return true;
  }

  /** Returns the time of a member's last message, or null for a non-member. */
  lastMessageMs(name: PeerName): number | null {
    const member = this.#members.get(name);
    return member === undefined ? null : this.#startMs + member.failureDetector.lastMs;
  }

  /** Returns the number of live members that never completed the handshake. */
  #unmetMembers(): number {
    return this.live().filter(({ met }) => !met).length;
  }

  #discountSuspension(): void {
    const nowMs = this.#ageMs;
    const sleptMs = nowMs - (this.#lastCheckMs ?? nowMs) - MAX_CHECK_GAP_MS;
    this.#lastCheckMs = nowMs;
    if (sleptMs <= 0) return;
    for (const { failureDetector } of this.all()) failureDetector.extend(sleptMs, nowMs);
  }

  /** Returns whether every live peer has sent a message within the last `withinMs`. */
  #allActiveWithin(withinMs: number): boolean {
    const nowMs = this.#ageMs;
    if (nowMs - this.#oldestMessageMs < withinMs) return true;
    this.#oldestMessageMs = nowMs;
    for (const { live, failureDetector } of this.all()) {
      if (live) this.#oldestMessageMs = Math.min(this.#oldestMessageMs, failureDetector.lastMs);
    }
    return nowMs - this.#oldestMessageMs < withinMs;
  }

  /** Returns whether a member's latest status was sent so long ago that it may have given up on this peer since. */
  isOutOfTouch({ status, failureDetector }: Member): boolean {
    return (
      status !== null &&
      this.#clock.nowMs() - status.sentAtMs - (failureDetector.clockLeadMs ?? 0) > 2 * this.#intervalMs
    );
  }

  /** Returns whether a member's next status message is overdue. */
  isOverdue({ failureDetector }: Member): boolean {
    return failureDetector.isOverdue(this.#ageMs, this.#intervalMs);
  }

  /**
   * Whole milliseconds since this table was created. V8 stores small integers inline but boxes other numbers, which
   * would slow down every update in a large swarm.
   */
  get #ageMs(): number {
    return Math.round(this.#clock.nowMs() - this.#startMs);
  }

  /** The maximum interval between a peer's status messages, at the current swarm size. */
  get #intervalMs(): number {
    return statusMaxIntervalMs(this.#members.size + 1);
  }

  #add(name: PeerName): Member {
    const failureDetector = new FailureDetector(this.#ageMs);
    const initial = { status: null, past: NO_PAST, samples: 0, met: false, live: true };
    const member: Member = { name, place: ringPosition(name), failureDetector, ...initial };
    this.#members.set(name, member);
    this.#count(member, 1);
    this.#onChange(member, 'joined');
    return member;
  }

  #revive(member: Member): void {
    member.failureDetector.renew(this.#ageMs);
    if (member.live) return;
    this.#setState(member, true);
    this.#onChange(member, 'back');
  }

  #suspect(member: Member): void {
    this.#setState(member, false);
    this.#onChange(member, 'silent');
    this.changes.notify();
  }

  #setState(member: Member, live: boolean, status: Status | null = member.status): void {
    this.#count(member, -1);
    member.live = live;
    member.status = status;
    this.#count(member, 1);
  }

  #count({ live, status }: Member, by: 1 | -1): void {
    if (!live) return;
    this.#live += by;
    if (contributes(status)) this.#contributing += by;
    if (status?.state === 'training') this.#training += by;
  }
}
