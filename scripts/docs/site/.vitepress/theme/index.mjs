import theme from 'vitepress/theme';
// Imported last, so that it overrides the theme.
import './style.css';

export default theme;
