// npm runs this after `npm ci` and `npm install`, so that `npx jest` finds the pinned Node.
import { linkPinnedNode } from './pinned-node.mjs';

linkPinnedNode();
