import { addFingerprints, type Fingerprint, LinearHash, sameFingerprint } from '../../src/sum/fingerprint.ts';
import type { Manifest } from '../../trainer/manifest.ts';
import type { Checker, Ending, SwarmState } from './checker.ts';

/** Each shared sum equals, bit for bit, the initial weights plus every update in its version vector, exactly once. */
export const law: Checker = { name: 'law', checkRunning: lawViolations, checkFinal: lawViolations };

function* lawViolations({ peers, published }: SwarmState): Generator<string> {
  for (const { name, accumulator } of peers) {
    const { sum, start } = accumulator;
    for (const [origin, sequence] of sum.vector.entries()) {
      if ((published.of(origin).at(-1)?.to ?? 0) < sequence) yield `${name} has ${origin} ${sequence}, never published`;
    }
    const expected = published.sum(start, sum.vector.entries());
    const index = expected.findIndex((value, at) => value !== sum.values[at]);
    if (index < 0) continue;
    yield `the shared sum of ${name} is ${sum.values[index]} at ${index}, but its updates add up to ${expected[index]}`;
  }
}

/** Every origin must attach its cumulative fingerprint to one in this many updates. */
const FINGERPRINT_EVERY = 16;

/** Fingerprints match the shared sum, and every origin publishes a correct fingerprint often enough. */
export const fingerprints: Checker = {
  name: 'fingerprints',
  *checkRunning({ peers }: SwarmState) {
    for (const { name, accumulator } of peers) {
      if (!accumulator.sum.isConsistent()) yield `the shared sum of ${name} does not match its fingerprints`;
    }
  },
  *checkFinal({ published, result, init }: Ending) {
    const hash = new LinearHash(init.manifest.seed);
    for (const [origin, updates] of published.origins()) {
      let all: Fingerprint = [0, 0];
      for (const { to, delta, fingerprint } of updates) {
        all = addFingerprints(all, hash.ofDelta(delta));
        if (fingerprint === null && to % FINGERPRINT_EVERY === 0) yield `${origin} ${to} carries no fingerprint`;
        if (fingerprint !== null && !sameFingerprint(fingerprint, all)) {
          yield `${origin} ${to} carries a wrong fingerprint`;
        }
      }
    }
    for (const { vector, fingerprint, fingerprintHolds } of result.reports) {
      if (!fingerprintHolds) yield 'a final report has a shared sum that does not match its fingerprints';
      const twin = result.reports.find((other) => JSON.stringify(other.vector) === JSON.stringify(vector));
      if (twin!.fingerprint !== fingerprint) yield 'equal vectors, unequal fingerprints';
    }
  },
};

/** For each peer and parameter, steps taken = published + residual + damped, up to float rounding. */
export const ledger: Checker = { name: 'ledger', checkRunning: ledgerViolations, checkFinal: ledgerViolations };

function* ledgerViolations({ peers }: SwarmState): Generator<string> {
  for (const { name, accumulator } of peers) {
    const index = accumulator.ledger.mismatch(accumulator.residual);
    if (index < 0) continue;
    const expected = accumulator.ledger.residual[index];
    yield `the residual of ${name} is ${accumulator.residual[index]} at ${index}, expected ${expected}`;
  }
}

/** No sequence number is used twice, and nothing is applied twice. */
export const once: Checker = {
  name: 'once',
  *checkRunning({ peers }: SwarmState) {
    for (const { name, accumulator } of peers) {
      const total = accumulator.sum.vector.total();
      if (total !== accumulator.appliedTotal) {
        yield `${name} applied ${accumulator.appliedTotal} updates, but its version vector covers ${total}`;
      }
    }
  },
  *checkFinal({ published }: Ending) {
    for (const [origin, updates] of published.origins()) {
      const odd = updates.findIndex(({ from, to }, index) => from !== index || to !== index + 1);
      if (odd >= 0) yield `${origin} published update ${updates[odd]!.to} instead of ${odd + 1}`;
    }
  },
};

/** Every update from an origin that survives to the end reaches all peers. */
export const survival: Checker = {
  name: 'survival',
  *checkFinal({ published, origins, result }: Ending) {
    for (const origin of origins) {
      const last = published.of(origin).length;
      for (const [index, { vector }] of result.reports.entries()) {
        const has = vector[origin] ?? 0;
        if (has !== last) yield `report ${index} has ${has} of the ${last} updates of ${origin}`;
      }
    }
  },
};

/** The update log is within its budget in every progress event. */
export const memory: Checker = {
  name: 'memory',
  *checkFinal({ result, init }: Ending) {
    const most = init.logBytes ?? Number.POSITIVE_INFINITY;
    for (const event of result.events) {
      if (event.type !== 'progress') continue;
      const bytes = event.progress.footprint?.logBytes ?? 0;
      if (bytes > most) yield `the log of ${event.peer} holds ${bytes} bytes, over its budget of ${most}`;
    }
  },
};

/** The warnings that partitions and slow peers cause. Any other warning is a failure. */
const EXPECTED_WARNINGS = ['TOO_FAR_BEHIND', 'PEER_UNREACHABLE', 'PEER_LATE', 'CUT_OFF', 'RECONNECTED', 'INCOMPLETE'];

/** Once faults stop, the swarm reaches its sample limit in time, and all peers finish with the same updates. */
export const progress: Checker = {
  name: 'progress',
  *checkFinal({ result }: Ending) {
    const { events, reports } = result;
    for (const event of events) {
      if (event.type === 'finishing' && event.reason !== 'samples')
        yield `${event.peer} stopped with reason ${event.reason}`;
      if (event.type === 'warning' && !EXPECTED_WARNINGS.includes(event.code)) {
        yield `${event.peer} warns: ${event.code}, ${event.message}`;
      }
    }
    const wanted = sorted(reports[0]!.vector);
    for (const { vector, invalidMessages } of reports) {
      if (sorted(vector) !== wanted) yield `vectors differ at the end: ${sorted(vector)}, ${wanted}`;
      if (invalidMessages > 0) yield `${invalidMessages} messages were invalid`;
    }
  },
};

function sorted(vector: Readonly<Record<string, number>>): string {
  return JSON.stringify(Object.entries(vector).sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** All invariants that the fault campaign checks. */
export const checkers: readonly Checker[] = [law, fingerprints, ledger, once, survival, memory, progress];

/** The ledger records steps, but the default exchange filters them, and lets its residual decay. */
export function applicableTo({ exchange }: Manifest, all: readonly Checker[]): readonly Checker[] {
  return exchange.strategy === 'adaptive' ? all.filter((each) => each !== ledger) : all;
}
