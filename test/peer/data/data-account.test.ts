import { expect, test } from 'vitest';
import { DataAccount } from '../../../peer/data/data-account.ts';
import { lanesOfShare, positionAt } from '../../../peer/data/lanes.ts';
import { Members } from '../../../peer/membership/members.ts';
import { OwnShard } from '../../../peer/membership/shard-assignment.ts';
import type { DataLedger } from '../../../protocols/status/data-ledger.ts';
import { decodeStatus, encodeStatus, type Status } from '../../../protocols/status/messages.ts';
import { VirtualClock } from '../../../src/system/virtual-clock.ts';

const SET = { size: 3600, ordinal: 0 };
const at = (lanes: readonly number[], index: number) => ({
  ...SET,
  lanes: lanes.map((each) => positionAt(each, 0, index)),
});
const ledger = (shard: number, index: number): DataLedger => ({
  shares: 3,
  furtherSteps: 0,
  handovers: [],
  sets: [at(lanesOfShare(shard), index)],
});

function accountOf({ shares = 3, isTrusted = true } = {}) {
  const members = new Members(new VirtualClock(0), () => {});
  const account = new DataAccount(
    { members, shard: new OwnShard(0), announce() {} },
    { shares, isTrusted, batchSize: 1 },
  );
  /** Delivers a status message of another shard through the wire format. */
  const hear = (shard: number, data: DataLedger, state: Status['state'] = 'training') => {
    const name = `peer-${shard}`;
    const rest = { sentAtMs: 0, samples: 1, published: 0, confirmedAtSamples: null, dataDigest: null, addresses: [] };
    const status = { ...rest, origin: `${name}/${'0'.repeat(16)}`, state, shard, applied: null, vector: null, data };
    members.admit(name);
    members.onStatus(name, decodeStatus(encodeStatus(status), name));
  };
  const train = (lanes: readonly number[], index: number, busy = lanes) =>
    account.record({ sets: [{ ...at(lanes, index), itemsPerStep: 6 }], busy });
  return { account, hear, train };
}

test('the peers that train divide the lanes of a lost one, from its last position', () => {
  const { account, hear } = accountOf();
  hear(1, ledger(1, 60));
  hear(2, ledger(2, 120));
  expect(account.deal(false).lanes).toEqual(lanesOfShare(0));
  hear(2, ledger(2, 180), 'left');
  expect(account.deal(false)).toEqual({
    shares: 3,
    lanes: [...lanesOfShare(0), 12, 14, 16],
    sets: [at([12, 14, 16], 180)],
  });
});

test('a slow peer hands a lane over only once its client has stopped drawing from it', () => {
  const { account, hear, train } = accountOf();
  hear(1, ledger(1, 60));
  hear(2, ledger(2, 600));
  train(lanesOfShare(0), 30);
  expect(account.deal(false).lanes).toEqual(lanesOfShare(0));
  const { lanes } = account.deal(true);
  expect(lanes).toEqual([0, 2, 3, 4, 5]);
  train(lanesOfShare(0), 36);
  expect(account.status!.handovers).toEqual([]);
  train(lanesOfShare(0), 42, lanes);
  expect(account.status).toEqual({
    shares: 3,
    furtherSteps: 0,
    handovers: [[1, 1, 2]],
    sets: [at(lanesOfShare(0), 42)],
  });
});

test('an untrusted peer can neither move nor take the lanes of another', () => {
  const { account, hear } = accountOf({ isTrusted: false });
  hear(1, { ...ledger(0, 600), handovers: [[1, 1, 1]] });
  hear(2, ledger(2, 60));
  expect(account.deal(true)).toEqual({ shares: 3, lanes: lanesOfShare(0), sets: [] });
});

test('a checkpoint has the positions of all shares, and converts to another number of peers', () => {
  const { account, hear, train } = accountOf();
  train(lanesOfShare(0), 120);
  hear(1, ledger(1, 180));
  hear(2, ledger(2, 240));
  const [same, fewer] = [accountOf().account, accountOf({ shares: 1 }).account];
  for (const each of [same, fewer]) each.restore(account.save()!);
  expect(same.deal(false).sets[0]!.lanes).toEqual(
    [120, 180, 240].flatMap((index, shard) => at(lanesOfShare(shard), index).lanes),
  );
  expect(fewer.deal(false).sets).toEqual([at(lanesOfShare(0), 360)]);
});
