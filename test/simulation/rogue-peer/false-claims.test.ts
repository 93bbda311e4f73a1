/** @module-tag slow */
import { createHash } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { STALE_TIMEOUT_MS } from '../../../peer/catch-up/log-gaps.ts';
import type { Channel } from '../../../protocols/network.ts';
import { encodeBlockSnapshot } from '../../../protocols/snapshot/block-snapshot.ts';
import { PIECE_BYTES, SNAPSHOT_PROTOCOL } from '../../../protocols/snapshot/constants.ts';
import {
  encodeSourceMessage as encodeReplicaSourceMessage,
  type SourceMessage as ReplicaSourceMessage,
  type SnapshotHeader,
} from '../../../protocols/snapshot/messages.ts';
import type { SourceMessage } from '../../../protocols/updates/messages.ts';
import { fixedPointUnit, toFixedPoint } from '../../../src/sum/fixed-point.ts';
import type { OriginKey } from '../../../src/sum/origin.ts';
import { ReplicatedSum } from '../../../src/sum/replicated-sum.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { joinPieces } from '../../../src/support/spool.ts';
import { initialParameters } from '../../../trainer/models/initial-parameters.ts';
import { type Rogue, sendSourceMessages } from '../../support/rogue.ts';
import type { Behavior } from './intruder.ts';
import { rogueOrigin } from './messages.ts';
import { expectUnharmed, layout, manifest, PEERS, peersWarning } from './swarm.ts';

describe('a peer that claims to be training and to hold updates that no other peer has', () => {
  const lacking: SourceMessage[] = [{ kind: 'too-far-behind', origin: rogueOrigin(), floor: 5 }, { kind: 'level' }];
  const serve = async (channel: Channel) => {
    await sendSourceMessages(channel, ...lacking);
    for await (const _ of channel.messages());
    await channel.close();
  };
  const training = { origin: rogueOrigin(), state: 'training', samples: 100 } as const;

  /** Answers each transfer with the given header and a snapshot of the initial weights. */
  const offering = (rogue: Rogue, head: () => Pick<SnapshotHeader, 'vector' | 'samples'>) => {
    const unit = fixedPointUnit(manifest.exchange.latticeBits);
    const start = toFixedPoint(initialParameters(layout, seededRandom(manifest.seed).fork('start')), unit);
    const snapshot = joinPieces(encodeBlockSnapshot(new ReplicatedSum(start.slice(), manifest.seed).snapshot(), start));
    const snapshotHash = createHash('sha256').update(snapshot).digest('hex');
    const say = (channel: Channel, message: ReplicaSourceMessage) =>
      channel.send(...encodeReplicaSourceMessage(message));
    rogue.network.handle(SNAPSHOT_PROTOCOL, { maxMessageBytes: 2 ** 24 }, async (channel) => {
      const requests = channel.messages()[Symbol.asyncIterator]();
      await requests.next();
      await say(channel, { kind: 'head', head: { ...head(), snapshotBytes: snapshot.length, snapshotHash } });
      const { done } = await requests.next();
      for (let at = 0; !done && at < snapshot.length; at += PIECE_BYTES) {
        await say(channel, { kind: 'piece', bytes: snapshot.subarray(at, at + PIECE_BYTES) });
      }
      await channel.close();
    });
  };

  test('and sends nothing is waited for only until a timeout', async () => {
    const { reports } = await expectUnharmed({ serve, act: (rogue) => rogue.keepSaying(training) });
    for (const { blockedSeconds } of reports) {
      expect(blockedSeconds).toBeGreaterThan(STALE_TIMEOUT_MS / 2_000);
      expect(blockedSeconds).toBeLessThan(STALE_TIMEOUT_MS / 500);
    }
  });

  test('and has left is not waited for', async () => {
    const { reports } = await expectUnharmed({
      serve,
      act: async (rogue) => rogue.say({ ...training, state: 'finishing' }),
    });
    for (const { blockedSeconds } of reports) expect(blockedSeconds).toBeLessThan(STALE_TIMEOUT_MS / 4_000);
  });

  test('and sends a snapshot older than its header claims does no harm', async () => {
    const act: Behavior['act'] = async (rogue, published) => {
      const behind = [...published].map(([name, to]): [OriginKey, number] => [name, Math.max(0, to - 6)]);
      offering(rogue, () => ({ vector: [[rogueOrigin(), 10], ...behind], samples: [] }));
      await rogue.keepSaying(training);
    };
    const result = await expectUnharmed({ serve, act });
    expect(peersWarning(result, 'MESSAGE_INVALID')).toBe(PEERS);
    expect(result.events.filter(({ type }) => type === 'adopted')).toEqual([]);
  });

  test('and reports huge sample counts for peers that are in no replica does not stop the run', async () => {
    const act = async (rogue: Rogue) => {
      const samples = ['ghost-1', 'ghost-2'].map((name): [string, number] => [name, 2 ** 40]);
      offering(rogue, () => ({ vector: [[rogueOrigin(), 10]], samples }));
      await rogue.keepSaying(training);
    };
    await expectUnharmed({ serve, act });
  });
});
