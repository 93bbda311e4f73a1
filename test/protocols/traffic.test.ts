import { expect, test } from 'vitest';
import { TrafficMeter, trafficKindOf, trafficKinds } from '../../protocols/traffic.ts';

test('traffic is classified by protocol name and by which side opened the channel', () => {
  const meter = new TrafficMeter();
  meter.sent(trafficKindOf('/murmuration/updates/5', false), 1);
  meter.sent(trafficKindOf('/murmuration/updates/5', true), 2);
  meter.sent(trafficKindOf('/murmuration/replica/1', false), 4);
  meter.sent(trafficKindOf('/murmuration/replica/2', true), 8);
  meter.sent(trafficKindOf('/murmuration/hello/1', false), 16);
  meter.sent(trafficKindOf('/meshsub/1.2.0', true), 32);
  meter.sent(trafficKindOf('/ipfs/id/1.0.0', false), 64);
  meter.sent(trafficKindOf('/murmuration/transport/1', false), 128);
  const told = { updates: 1, credit: 2, replica: 12, hello: 16, status: 32, upkeep: 64 + 128 };
  expect(meter.sentByKind(1000)).toEqual({ ...told, transport: 1000 - 255 });
  expect(Object.keys(meter.sentByKind(1000))).toEqual([...trafficKinds]);
});

test('transport bytes are never negative while data is still buffered', () => {
  const meter = new TrafficMeter();
  meter.sent(trafficKindOf('/murmuration/updates/5', false), 500);
  expect(meter.sentByKind(400)).toMatchObject({ updates: 500, transport: 0 });
});
