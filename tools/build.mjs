// `npm run build`: compiles and bundles the parts of the product that changed. It does not compile the tests.
import { bundle, compile, install, product, requireNode } from './setup.mjs';

requireNode();
install();
compile(product);
bundle();
