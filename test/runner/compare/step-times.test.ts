import { expect, test } from 'vitest';
import { machinesWith, parseSteps } from '../../../runner/compare/step-times.ts';
import { simulationSchema } from '../../../src/config/simulation.ts';

test('step times are parsed with their unit', () => {
  expect(parseSteps('5ms, 0.5S')).toEqual([
    { name: '5ms', ms: 5 },
    { name: '0.5s', ms: 500 },
  ]);
});

test.each(['', '5', '0ms', '-1ms', '5ms,', '5min'])('%j is refused with an example', (text) => {
  expect(() => parseSteps(text)).toThrow(/^--steps: expected times such as 50ms.*--steps 5ms,50ms/);
});

test('the evaluation time scales with the step time', () => {
  const simulation = simulationSchema.parse({ step: { ms: 5, spread: 0.1 }, evaluationMs: 30 });
  const [slower] = parseSteps('50ms');
  expect(machinesWith(slower!, simulation)).toEqual({ step: { ms: 50, spread: 0.1, slowness: 1 }, evaluationMs: 300 });
});
