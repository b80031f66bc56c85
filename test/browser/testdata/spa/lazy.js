export const release = 'RELEASE';
