import { startApp } from './page/app.ts';

void startApp(document.getElementById('app') as HTMLElement);
