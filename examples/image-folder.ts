// Trains a small convolutional model on a folder with one subfolder per class, then classifies new images.
import { mkdir, writeFile } from 'node:fs/promises';
import { loadModel, run, tf } from 'murmuration';

const SIZE = 16;
const folder = 'runs/examples/stripes';

// The Park-Miller generator makes every run draw the same images.
let seed = 1;
function random(): number {
  seed = (48271 * seed) % 2147483647;
  return seed / 2147483647;
}

/** Draws a noisy striped image as a 24-bit BMP file. PNG, JPEG and WebP files work too. */
function stripes(direction: string): Buffer {
  const headerBytes = 54;
  const file = Buffer.alloc(headerBytes + 3 * SIZE * SIZE);
  file.write('BM');
  // The file size, a reserved field, the pixel offset, the info header's size, the width and the height.
  [file.length, 0, headerBytes, 40, SIZE, SIZE].forEach((value, index) => file.writeUInt32LE(value, 2 + 4 * index));
  file.writeUInt16LE(1, 26); // Color planes.
  file.writeUInt16LE(24, 28); // Bits per pixel.
  const shift = Math.floor(4 * random());
  for (let pixel = 0; pixel < SIZE * SIZE; pixel++) {
    const position = direction === 'horizontal' ? Math.floor(pixel / SIZE) : pixel % SIZE;
    const red = ((position + shift) % 4 < 2 ? 180 : 0) + Math.floor(70 * random());
    file.set([0, 80, red], headerBytes + 3 * pixel); // Blue, green, red.
  }
  return file;
}

for (const direction of ['horizontal', 'vertical']) {
  await mkdir(`${folder}/${direction}`, { recursive: true });
  for (let index = 0; index < 200; index++) await writeFile(`${folder}/${direction}/${index}.bmp`, stripes(direction));
}

const summary = await run({
  name: 'stripes',
  peers: 2,
  // A simulation runs all peers in this process. Remove this line to start real ones.
  mode: 'simulated',
  data: { kind: 'images', path: folder },
  model: ({ sampleShape, outputShape }) =>
    tf.sequential({
      layers: [
        tf.layers.conv2d({ inputShape: [...sampleShape], filters: 8, kernelSize: 3, activation: 'relu' }),
        tf.layers.flatten(),
        tf.layers.dense({ units: outputShape[0] }),
      ],
    }),
  training: { learningRate: 0.01 },
  target: { value: 0.99 },
  limits: { epochs: 30 },
});
console.log(`accuracy: ${summary.finalAccuracy?.median}`);

// An image can be passed as the bytes of a file or as a path.
const model = await loadModel(summary.peers[0].file);
const { predictions } = await model.predict([stripes('vertical'), `${folder}/horizontal/0.bmp`]);
console.log(`predictions: ${predictions.map((prediction) => prediction.class).join(', ')}`);
