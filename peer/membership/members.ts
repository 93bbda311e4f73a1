import { statusMaxIntervalMs } from '../../protocols/status/constants.ts';
import type { Status } from '../../protocols/status/messages.ts';
import { placeOf } from '../../protocols/updates/scope.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import type { Clock } from '../../src/support/clock.ts';
import { Notifier } from '../../src/support/notifier.ts';
import { MAX_PEERS } from '../../src/swarm-config.ts';
import { AWAKE_MS, FailureDetector, STALLED_AFTER_MS } from './failure-detector.ts';
import { contributes, isAwaited, isNews, type Member, type MemberChange, pastWith } from './member.ts';
import { UnmetPeers } from './unmet-peers.ts';

/** Peers kept in mind, gone ones included, for their samples count on. */
export const MAX_MEMBERS = MAX_PEERS;

/** Lost peers that let the next ones go first each time: fewer than are dialed at a time. */
const LOST_TURN = 16;

/**
 * Live members that never said hello, where everybody is to be connected: others pass on what they say. Names are free to make
 * up, and each costs a feed; in a topology of about 16 peers more can hardly be out of reach.
 */
const MAX_UNMET = 16;

const NO_PAST: readonly Status[] = [];

/** Who else is in the run, how far they are, and who has fallen silent. Knows no network: it is told. */
export class Members {
  readonly #clock: Clock;
  readonly #startMs: number;
  readonly #members = new Map<PeerName, Member>();
  readonly #unmetPeers = new UnmetPeers();
  #timesLost = 0;
  /** When silent peers were looked for last; null before. */
  #lookedMs: number | null = null;
  readonly #byGossip: boolean;
  /** Another number whenever other peers are live. */
  generation = 0;
  /** When that was last another one. */
  changedMs = 0;
  /** Another number with every status that counts. */
  statuses = 0;
  /** Nobody who is live was heard of last before this: so nobody needs to be gone through before somebody can be silent. */
  #heardSinceMs = 0;
  /** Live ones, and those in such states; kept up by `#become`, as everybody asks for them at every message of everybody. */
  #live = 0;
  #contributing = 0;
  #training = 0;
  readonly #onChange: (member: Member, change: MemberChange) => void;
  /** Rings on every status and every change of who is live. */
  readonly changes = new Notifier();

  /**
   * @param byHearsay whether peers need no connection: who is heard of is a member, and silent only after a while. Anybody
   *   who may publish on the run's topic can then make up members, as many as are kept in mind.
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

  all(): IterableIterator<Member> {
    return this.#members.values();
  }

  get(name: PeerName): Member | undefined {
    return this.#members.get(name);
  }

  isLive(name: PeerName): boolean {
    return this.#members.get(name)?.live ?? false;
  }

  /** Whether the others' rounds wait for it: it trains, and has said something of late. */
  isAwaited(name: PeerName): boolean {
    const member = this.#members.get(name);
    if (!member?.live || !isAwaited(member.status)) return false;
    return member.failureDetector.isLively(this.#ageMs);
  }

  live(): Member[] {
    return [...this.all()].filter((member) => member.live);
  }

  /** Live peers that train already. Those that only begin have nothing that their feeds do not bring. */
  trainers(): Member[] {
    if (!this.anyTrains()) return [];
    return this.live().filter(({ status }) => status?.state === 'training' && status.samples > 0);
  }

  /** Whether a test holds for all live ones. */
  everyLive(test: (member: Member) => boolean): boolean {
    for (const member of this.all()) if (member.live && !test(member)) return false;
    return true;
  }

  /** Peers whose steps go into the sum at present, this one included. */
  contributing(): number {
    return 1 + this.#contributing;
  }

  /** Whether any other live peer trains. */
  anyTrains(): boolean {
    return this.#training > 0;
  }

  /** A peer has said the same manifest's hello, on a connection that stands. False where there is no room for another. */
  admit(name: PeerName): boolean {
    if (!this.#members.has(name) && this.#members.size >= MAX_MEMBERS) return false;
    const member = this.#members.get(name) ?? this.#add(name);
    member.met = true;
    this.#revive(member);
    const status = this.#unmetPeers.take(name);
    if (status !== undefined) this.heard(name, status);
    this.changes.notify();
    return true;
  }

  /** The last connection to a peer is gone: what it has to say must come another way. */
  disconnected(name: PeerName): void {
    const member = this.#members.get(name);
    if (member?.live && !this.#byGossip) this.#suspect(member);
    else this.changes.notify();
  }

  /** A status came by gossip. Of a peer that has not said hello it is kept until then, and counts for nothing. */
  heard(name: PeerName, status: Status): void {
    const isWelcome = this.#byGossip && status.state !== 'left' && this.#members.size < MAX_MEMBERS;
    const member = this.#members.get(name) ?? (isWelcome ? this.#add(name) : undefined);
    if (member === undefined) {
      this.#unmetPeers.note(name, status, this.#ageMs);
      return;
    }
    member.failureDetector.compare(this.#clock.nowMs(), status.sentAtMs);
    const { status: latest } = member;
    if (latest !== null && !isNews(status, latest, member.past)) return;
    if (latest !== null && latest.origin !== status.origin) member.past = pastWith(latest, member.past);
    this.#become(member, member.live && status.state !== 'left', status);
    this.statuses++;
    member.samples = Math.max(member.samples, status.samples);
    member.failureDetector.note(this.#ageMs);
    if (status.state === 'left') {
      this.#onChange(member, 'left');
    } else {
      this.#revive(member);
    }
    this.changes.notify();
  }

  /** A peer itself has sent something. */
  seen(name: PeerName): void {
    this.#members.get(name)?.failureDetector.note(this.#ageMs);
  }

  /** Suspects whoever has been silent for too long, and rings where somebody may not be awaited any more. Call at intervals. */
  suspectSilent(): void {
    this.#forgiveSleep();
    const [nowMs, intervalMs] = [this.#ageMs, this.#intervalMs];
    if (!this.#haveSpoken(intervalMs)) {
      for (const member of this.all())
        if (member.live && member.failureDetector.isSilent(nowMs, intervalMs)) this.#suspect(member);
    }
    if (nowMs - this.#heardSinceMs >= STALLED_AFTER_MS) this.changes.notify();
  }

  /**
   * Peers that are gone without having said so, with where they could be reached: after a partition nobody else dials.
   * Each time another one comes first, as not all may be dialed at once.
   */
  lost(): { readonly name: PeerName; readonly addresses: readonly string[] }[] {
    if (this.#live === this.#members.size) return [];
    const lost = [...this.all()].flatMap(({ name, live, status }) =>
      live || status === null || status.state === 'left' ? [] : [{ name, addresses: status.addresses }],
    );
    const first = lost.length === 0 ? 0 : (LOST_TURN * this.#timesLost++) % lost.length;
    return [...lost.slice(first), ...lost.slice(0, first)];
  }

  /** Live peers of whom nothing was heard though they should have spoken: whether they are there a dial tells sooner. */
  quiet(): { readonly name: PeerName; readonly addresses: readonly string[] }[] {
    if (this.#haveSpoken(this.#intervalMs)) return [];
    const quiet = this.live().filter((member) => this.isQuiet(member));
    quiet.sort((a, b) => a.failureDetector.lastMs - b.failureDetector.lastMs);
    return quiet.map(({ name, status }) => ({ name, addresses: status?.addresses ?? [] }));
  }

  /** A dial has found nobody: who is quiet as well is gone. Others may be out of reach, and speak through their neighbors. */
  unreachable(name: PeerName): void {
    const member = this.#members.get(name);
    if (this.#byGossip && member?.live && this.isQuiet(member)) this.#suspect(member);
  }

  /** Takes a peer in that cannot be connected to and speaks through others, without a hello. Tells whether it did. */
  admitUnmet(name: PeerName): boolean {
    const rumor = this.#unmetPeers.get(name);
    if (rumor === undefined || rumor.status.state === 'left') return false;
    if (this.#ageMs - rumor.heardMs > this.#intervalMs || this.#unmetMembers() >= MAX_UNMET) return false;
    this.#add(name);
    this.heard(name, this.#unmetPeers.take(name)!);
    return true;
  }

  /** When a member last said anything; null for others. */
  heardMs(name: PeerName): number | null {
    const member = this.#members.get(name);
    return member === undefined ? null : this.#startMs + member.failureDetector.lastMs;
  }

  /** Live members that have never said hello. */
  #unmetMembers(): number {
    return this.live().filter(({ met }) => !met).length;
  }

  #forgiveSleep(): void {
    const nowMs = this.#ageMs;
    const sleptMs = nowMs - (this.#lookedMs ?? nowMs) - AWAKE_MS;
    this.#lookedMs = nowMs;
    if (sleptMs <= 0) return;
    for (const { failureDetector } of this.all()) failureDetector.forgive(sleptMs, nowMs);
  }

  /** Whether all live peers were heard of within so long. */
  #haveSpoken(withinMs: number): boolean {
    const nowMs = this.#ageMs;
    if (nowMs - this.#heardSinceMs < withinMs) return true;
    this.#heardSinceMs = nowMs;
    for (const { live, failureDetector } of this.all())
      if (live) this.#heardSinceMs = Math.min(this.#heardSinceMs, failureDetector.lastMs);
    return nowMs - this.#heardSinceMs < withinMs;
  }

  /** Whether nothing was heard of a peer though it should have spoken. */
  isQuiet({ failureDetector }: Member): boolean {
    return failureDetector.isQuiet(this.#ageMs, this.#intervalMs);
  }

  /**
   * Since this began. Engines keep small whole numbers where a member's are, and others each in a place of its own: with every
   * update of a large swarm that would be waited for.
   */
  get #ageMs(): number {
    return Math.round(this.#clock.nowMs() - this.#startMs);
  }

  /** The longest between two statuses of a peer, in a swarm of all that are known. */
  get #intervalMs(): number {
    return statusMaxIntervalMs(this.#members.size + 1);
  }

  #add(name: PeerName): Member {
    const failureDetector = new FailureDetector(this.#ageMs);
    const standing = { status: null, past: NO_PAST, samples: 0, met: false, live: true };
    const member: Member = { name, place: placeOf(name), failureDetector, ...standing };
    this.#members.set(name, member);
    this.#count(member, 1);
    this.#onChange(member, 'joined');
    return member;
  }

  #revive(member: Member): void {
    member.failureDetector.renew(this.#ageMs);
    if (member.live) return;
    this.#become(member, true);
    this.#onChange(member, 'back');
  }

  #suspect(member: Member): void {
    this.#become(member, false);
    this.#onChange(member, 'silent');
    this.changes.notify();
  }

  #become(member: Member, live: boolean, status: Status | null = member.status): void {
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
