/** @module-tag root */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { extname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openModel } from '../../../api/open-model.ts';
import { encodeContainer } from '../../../trainer/formats/mur/encode-container.ts';
import { encodeOnnx } from '../../../trainer/formats/onnx/encode-onnx.ts';
import type { PredictedRow } from '../../../trainer/inference/prediction.ts';
import { BrowserPage, findBrowser } from '../../support/browser.ts';
import { CHECKOUT } from '../../support/checkout.ts';
import { httpServers } from '../../support/http-server.ts';
import { codeOfGuide, colorPng, expectAnswer, imageClassifier } from './guide.ts';

const serve = httpServers();
const TYPES: Record<string, string> = { '': 'text/html', '.mjs': 'text/javascript', '.wasm': 'application/wasm' };
/** Only a page that hangs takes this long. */
const PATIENCE = { timeout: 300_000 };

test.for([1, 3])(
  "the manual's page classifies an image with %i channels as predict does",
  async (channels, { skip }) => {
    const browser = findBrowser() ?? skip('no Chromium on the path');
    const folder = await mkdtemp(join(tmpdir(), 'murmur-onnx-page-'));
    onTestFinished(() => rm(folder, { recursive: true }));
    const [model, image] = [join(folder, 'model.mur'), join(folder, 'digit.png')];
    const container = imageClassifier(channels);
    await writeFile(model, encodeContainer(container));
    await writeFile(image, colorPng(1));
    const rows: PredictedRow[] = [];
    await (await openModel(model, { backend: 'wasm' })).predictEach([image], (row) => rows.push(row));

    const files = new Map<string, string | Uint8Array>([
      ['/', codeOfGuide('html')[0]!],
      ['/model.onnx', encodeOnnx(container).bytes],
    ]);
    const url = await serve(async ({ url: path = '' }, response) => {
      const content = path.startsWith('/node_modules/') ? await readFile(join(CHECKOUT, path)) : files.get(path);
      response.setHeader('content-type', TYPES[extname(path)] ?? 'application/octet-stream').end(content);
    });
    const page = await BrowserPage.open(browser, url, 800);
    onTestFinished(() => page.close());
    const untilTruthy = async (expression: string) => {
      await expect.poll(async () => page.errors.length > 0 || page.evaluate(expression), PATIENCE).toBeTruthy();
      expect(page.errors).toEqual([]);
      return page.evaluate<string>(expression);
    };

    await untilTruthy("!document.querySelector('input').disabled");
    const { result } = await page.call('Runtime.evaluate', { expression: "document.querySelector('input')" });
    await page.call('DOM.setFileInputFiles', { objectId: result.objectId, files: [image] });
    expectAnswer(await untilTruthy("document.querySelector('output').value"), rows[0]!);
  },
);
