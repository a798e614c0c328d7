import { afterAll, beforeAll } from 'vitest';
import { TestBrowser, describeInBrowser } from './browser.ts';
import { PageFiles } from './page_files.ts';

/** The fixture for viewer tests: a server for the built viewer, and a browser. */
export class ViewerFixture {
  /** The viewer's URL, ending with a slash. */
  home = '';
  private ownFiles: PageFiles | null = null;
  private ownBrowser: TestBrowser | null = null;

  get files(): PageFiles {
    if (this.ownFiles === null) throw new Error('the viewer is not served until beforeAll has run');
    return this.ownFiles;
  }

  get browser(): TestBrowser {
    if (this.ownBrowser === null) throw new Error('the browser is not launched until beforeAll has run');
    return this.ownBrowser;
  }

  async setUp(): Promise<void> {
    this.ownFiles = new PageFiles();
    this.home = await this.files.serve();
    this.ownBrowser = await TestBrowser.launch();
  }

  async tearDown(): Promise<void> {
    await this.ownBrowser?.close();
    await this.ownFiles?.close();
  }
}

/** `describe` for tests of the built viewer, which share one browser. */
export function describePage(name: string, tests: (stage: ViewerFixture) => void): void {
  describeInBrowser(name, () => {
    const stage = new ViewerFixture();
    beforeAll(() => stage.setUp());
    afterAll(() => stage.tearDown());
    tests(stage);
  });
}
