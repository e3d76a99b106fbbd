import { library } from '../../tsup.base.js';

export default library({ index: 'src/index.ts', web: 'src/web.ts', keyv: 'src/keyv.ts' });
