import { expect, test } from 'vitest';
import { defaultLogBytes } from '../../../peer/exchange/exchange.ts';

const layout = (size: number) => ({ size, tensors: [] });

test('the default log size is sixteen times the float32 model, within limits', () => {
  expect(defaultLogBytes(layout(266_610))).toBe(16 * 266_610 * 4);
  expect(defaultLogBytes(layout(7_850))).toBe(4 * 2 ** 20);
  expect(defaultLogBytes(layout(2 ** 25))).toBe(256 * 2 ** 20);
});
