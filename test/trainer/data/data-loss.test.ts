import { describe, expect, it } from 'vitest';
import { type DataLoss, requireSmallLosses } from '../../../trainer/data/data-loss.ts';

const loss = (count: number, others: Partial<DataLoss> = {}): DataLoss => ({
  count,
  total: 1000,
  unit: 'image',
  reason: 'without a label',
  files: ['a.png'],
  hint: 'label them',
  ...others,
});

describe('requireSmallLosses', () => {
  it('returns losses of up to 1 % in all', () => {
    expect(requireSmallLosses('pets', [loss(1), loss(0), loss(9)])).toEqual([loss(1), loss(9)]);
  });

  it('refuses losses that add up to more, and names the files and the fix', () => {
    expect(() =>
      requireSmallLosses('pets', [loss(5), loss(6, { reason: 'that are cut off', files: ['b.png'] })]),
    ).toThrow(
      'data: pets would lose 1.10 % of its data, and at most 1 % may be skipped: 5 of 1,000 images without a label ' +
        '(a.png); 6 of 1,000 images that are cut off (b.png); label them',
    );
  });

  it('refuses a lost class, however small', () => {
    expect(() => requireSmallLosses('pets', [loss(1, { classes: ['fox'] })])).toThrow('would lose the class fox');
  });
});
