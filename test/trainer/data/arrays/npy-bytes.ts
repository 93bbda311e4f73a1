/** An array as `numpy.save` writes it. */
export function npyBytes(
  type: string,
  shape: readonly number[],
  elements: ArrayBufferView,
  { isFortran = false, version = 1 } = {},
): Uint8Array {
  const order = isFortran ? 'True' : 'False';
  const sides = shape.length === 1 ? `${shape[0]},` : shape.join(', ');
  const header = `{'descr': '${type}', 'fortran_order': ${order}, 'shape': (${sides}), }`;
  const before = version === 1 ? 10 : 12;
  const text = `${header.padEnd(Math.ceil((before + header.length + 1) / 64) * 64 - before - 1)}\n`;
  const length = new Uint8Array(before - 8);
  new DataView(length.buffer).setUint16(0, text.length, true);
  const body = new Uint8Array(elements.buffer, elements.byteOffset, elements.byteLength);
  return new Uint8Array(
    Buffer.concat([
      Buffer.from('\x93NUMPY', 'latin1'),
      Buffer.of(version, 0),
      length,
      Buffer.from(text, 'latin1'),
      body,
    ]),
  );
}
